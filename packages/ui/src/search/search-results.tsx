import { useSignal } from "@preact/signals";
import type { Bytes } from "../api/bytes.ts";
import { keyText } from "../api/key-text.ts";
import { UNSAVED, UnsavedMark } from "../keys/unsaved.tsx";
import { Failure } from "../parts/failure.tsx";
import { lineAfterKey } from "../parts/list-keyboard.ts";
import { countText, integerText } from "../parts/number-text.ts";
import { fragmentOfPlace } from "../place.ts";
import { useShell } from "../shell.ts";
import type { KeySearch } from "./key-search.ts";

/** The keys that a search has found, in place of the tree, and like it one tab stop. */
export function SearchResults(props: {
  readonly search: KeySearch;
  readonly chosen: Bytes | undefined;
}) {
  const { search, chosen } = props;
  const state = search.state.value;
  const matches = search.matches.value;
  const unsaved = new Set(useShell().keys.drafts.unsaved.value.map(({ key }) => key));
  const isRunning = state === "running";
  const focused = useSignal(chosen);
  const tabStop = Math.max(0, matches.indexOf(focused.value ?? ""));
  const onKeyDown = (event: KeyboardEvent, at: number) => {
    const next = lineAfterKey(event.key, { at, count: matches.length });
    if (next === undefined || event.altKey || event.ctrlKey || event.metaKey) return;
    event.preventDefault();
    (event.target as Element).closest("ul")?.children[next]?.querySelector("a")?.focus();
  };
  return (
    <div class="results">
      <header>
        <p role="status" class="quiet">
          {integerText(matches.length)} found in {state === "done" ? "all " : "the first "}
          {countText(search.searchedKeys.value, "key")}
          {search.isLimited ? " that you may read" : ""}
          {isRunning ? " …" : "."} The search is case-sensitive.
        </p>
        {state === "done" ? null : (
          <button type="button" onClick={() => (isRunning ? search.stop() : void search.run())}>
            {isRunning ? "Stop" : "Search further"}
          </button>
        )}
      </header>
      {typeof state === "string" ? null : <Failure error={state} />}
      <ul aria-label={`Keys that contain ${keyText(search.part)}`}>
        {matches.map((key, i) => (
          <li key={key}>
            <a
              class="key-name"
              href={fragmentOfPlace({ screen: "keys", key })}
              aria-current={key === chosen || undefined}
              aria-description={unsaved.has(key) ? UNSAVED : undefined}
              tabIndex={i === tabStop ? 0 : -1}
              onFocus={() => (focused.value = key)}
              onKeyDown={(event) => onKeyDown(event, i)}
            >
              {keyText(key)}
              {unsaved.has(key) ? <UnsavedMark /> : null}
            </a>
          </li>
        ))}
      </ul>
    </div>
  );
}
