import { useMemo } from "preact/hooks";
import type { Bytes } from "../api/bytes.js";
import { lineChanges } from "./line-changes.js";
import { comparableText } from "./value-format.js";

const SIGNS = { same: " ", added: "+", removed: "−", skipped: "⋯" } as const;
const SAID = { same: "", added: "added: ", removed: "removed: ", skipped: "" } as const;

/** What changed from one value to another, by lines. */
export function Difference({ before, after }: { readonly before: Bytes; readonly after: Bytes }) {
  const lines = useMemo(
    () => lineChanges(comparableText(before), comparableText(after)),
    [before, after],
  );
  if (before === after) return <p class="quiet">The value is the same.</p>;
  if (lines.every(({ kind }) => kind === "same" || kind === "skipped")) {
    return <p class="quiet">Only whitespace or formatting differs.</p>;
  }
  return (
    <pre class="text difference">
      {lines.map(({ kind, text }, i) => (
        <span key={i} class={kind}>
          <span class="sign" aria-hidden="true">
            {SIGNS[kind]}
          </span>
          <span class="unseen">{SAID[kind]}</span>
          {text}
          {"\n"}
        </span>
      ))}
    </pre>
  );
}
