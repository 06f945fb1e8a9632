import type { Bytes } from "../api/bytes.js";
import { keyText } from "../api/key-text.js";
import { Failure } from "../parts/failure.js";
import { countText, integerText } from "../parts/number-text.js";
import { fragmentOfPlace } from "../place.js";
import type { KeySearch } from "./key-search.js";

/** The keys that a search has found, in place of the tree. */
export function SearchResults(props: {
  readonly search: KeySearch;
  readonly chosen: Bytes | undefined;
}) {
  const { search, chosen } = props;
  const state = search.state.value;
  const matches = search.matches.value;
  const isRunning = state === "running";
  return (
    <div class="results">
      <header>
        <p role="status" class="quiet">
          {integerText(matches.length)} found in {state === "done" ? "all " : "the first "}
          {countText(search.searchedKeys.value, "key")}
          {isRunning ? " …" : "."}
        </p>
        {state === "done" ? null : (
          <button type="button" onClick={() => (isRunning ? search.stop() : void search.run())}>
            {isRunning ? "Stop" : "Search further"}
          </button>
        )}
      </header>
      {typeof state === "string" ? null : <Failure error={state} />}
      <ul aria-label={`Keys that contain ${keyText(search.part)}`}>
        {matches.map((key) => (
          <li key={key}>
            <a
              class="key-name"
              href={fragmentOfPlace({ page: "keys", key })}
              aria-current={key === chosen || undefined}
            >
              {keyText(key)}
            </a>
          </li>
        ))}
      </ul>
    </div>
  );
}
