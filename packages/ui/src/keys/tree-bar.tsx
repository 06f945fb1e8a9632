import type { RefObject } from "preact";
import { keyText } from "../api/key-text.ts";
import { IntegerField } from "../parts/text-field.tsx";
import { useShell } from "../shell.ts";
import type { KeysState } from "./keys-state.ts";
import { UNSAVED, UnsavedMark } from "./unsaved.tsx";

const SEPARATORS = ["/", ".", ":", "-", "_", "|"];

/** The tree's controls: key prefix, separator and revision. */
export function TreeBar(props: {
  readonly keys: KeysState;
  readonly search: RefObject<HTMLInputElement | null>;
  readonly onCreate: () => void;
}) {
  const { keys } = props;
  const isBegun = keys.drafts.created.value?.isBegun.value;
  return (
    <search>
      <form
        class="tree-bar"
        onSubmit={(event) => {
          event.preventDefault();
          void keys.refresh();
        }}
      >
        <input
          ref={props.search}
          type="search"
          placeholder="Keys that begin with … (case-sensitive)"
          aria-label="Keys that begin with"
          aria-keyshortcuts="/"
          autocomplete="off"
          spellcheck={false}
          value={keys.search.value}
          onInput={(event) => {
            keys.search.value = event.currentTarget.value;
            keys.reloadSoon();
          }}
          onKeyDown={(event) => {
            if (event.key !== "Enter" || keys.search.peek() === "") return;
            event.preventDefault();
            void keys.searchAnywhere();
          }}
        />
        <button
          type="button"
          aria-description={isBegun ? UNSAVED : undefined}
          onClick={props.onCreate}
        >
          New key
          {isBegun ? <UnsavedMark /> : null}
        </button>
        <SeparatorField keys={keys} />
        <IntegerField
          label="Revision"
          value={keys.revision}
          placeholder="newest"
          onText={keys.reloadSoon}
        />
        <button type="submit" title="Read the keys and the open key again">
          Refresh
        </button>
        <FolderActions keys={keys} />
      </form>
    </search>
  );
}

function FolderActions({ keys }: { readonly keys: KeysState }) {
  const shell = useShell();
  const folder = keys.folder.value;
  const canSearch = keys.search.value !== "" && keys.partSearch.value === undefined;
  const revert = () => {
    shell.revert.prepare(folder, keys.atRevision.peek() ?? 0);
    shell.go({ screen: "revert", key: undefined });
  };
  return (
    <p class="tree-actions">
      {canSearch ? (
        <button type="button" class="link" onClick={() => void keys.searchAnywhere()}>
          Find it anywhere in a key (Enter)
        </button>
      ) : null}
      <button type="button" class="link" onClick={revert}>
        Revert {folder === "" ? "a folder" : <span class="key-name">{keyText(folder)}</span>} …
      </button>
    </p>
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
