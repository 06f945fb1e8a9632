import { useMemo } from "preact/hooks";
import type { Bytes } from "../api/bytes.ts";
import { isKubernetesProtobuf } from "./kubernetes-object.ts";
import { type ChangedLine, lineChanges } from "./line-changes.ts";
import { useKubernetesSchema } from "./use-kubernetes-schema.tsx";
import { comparableText } from "./value-format.ts";

const SIGNS = { same: " ", added: "+", removed: "−", skipped: "⋯" } as const;
const SAID = { same: "", added: "added: ", removed: "removed: ", skipped: "" } as const;

/** What changed from one value to another, by lines. */
export function Difference({ before, after }: { readonly before: Bytes; readonly after: Bytes }) {
  const isNeeded = isKubernetesProtobuf(before) || isKubernetesProtobuf(after);
  const [schema, warning] = useKubernetesSchema({ isNeeded });
  const changes = useMemo(() => {
    if (schema === undefined) return undefined;
    const [old, now] = [comparableText(before, schema), comparableText(after, schema)];
    const managed = lineChanges(
      { ...old, text: old.managedFields },
      { ...now, text: now.managedFields },
    );
    return { lines: lineChanges(old, now), managed };
  }, [before, after, schema]);
  if (before === after) return <p class="quiet">The value is the same.</p>;
  if (changes === undefined) return <p class="quiet">Reading …</p>;
  const { lines, managed } = changes;
  if (!hasChange(lines) && !hasChange(managed)) {
    return <p class="quiet">Only whitespace or formatting differs.</p>;
  }
  return (
    <>
      {warning}
      {hasChange(lines) ? <Lines lines={lines} /> : null}
      {hasChange(managed) ? (
        <details class="managed">
          <summary>
            {hasChange(lines) ? "managedFields changed too" : "Only managedFields changed"}
          </summary>
          <Lines lines={managed} />
        </details>
      ) : null}
    </>
  );
}

function hasChange(lines: readonly ChangedLine[]): boolean {
  return lines.some(({ kind }) => kind === "added" || kind === "removed");
}

function Lines({ lines }: { readonly lines: readonly ChangedLine[] }) {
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
