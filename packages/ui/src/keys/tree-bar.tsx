import type { RefObject } from "preact";
import { TextField } from "../parts/text-field.js";
import type { KeysState } from "./keys-state.js";

const SEPARATORS = ["/", ".", ":", "-", "_", "|"];

/** The tree's controls: key prefix, separator and revision. */
export function TreeBar(props: {
  readonly keys: KeysState;
  readonly search: RefObject<HTMLInputElement | null>;
  readonly onCreate: () => void;
}) {
  const { keys } = props;
  return (
    <search>
      <form
        class="tree-bar"
        onSubmit={(event) => {
          event.preventDefault();
          keys.reload();
        }}
      >
        <input
          ref={props.search}
          type="search"
          placeholder="Keys that begin with …"
          aria-label="Keys that begin with"
          aria-keyshortcuts="/"
          autocomplete="off"
          spellcheck={false}
          value={keys.search.value}
          onInput={(event) => {
            keys.search.value = event.currentTarget.value;
            keys.reloadSoon();
          }}
        />
        <button type="button" onClick={props.onCreate}>
          New key
        </button>
        <SeparatorField keys={keys} />
        <TextField
          label="Revision"
          value={keys.revision}
          inputMode="numeric"
          pattern="[0-9]*"
          placeholder="newest"
          onText={keys.reloadSoon}
        />
        <button type="submit" title="Read the tree again">
          Refresh
        </button>
      </form>
    </search>
  );
}

function SeparatorField({ keys }: { readonly keys: KeysState }) {
  return (
    <label class="field">
      <span>Split at</span>
      <select
        value={keys.separator.value}
        onChange={(event) => {
          keys.separator.value = event.currentTarget.value;
          keys.reload();
        }}
      >
        {SEPARATORS.map((text) => (
          <option key={text} value={text}>
            {text}
          </option>
        ))}
        <option value="">nothing</option>
      </select>
    </label>
  );
}
