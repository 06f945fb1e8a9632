import { useEffect, useLayoutEffect, useRef } from "preact/hooks";
import type { Bytes } from "../api/bytes.ts";
import { isFocusLost } from "../browser/focus.ts";
import { integerText } from "../parts/number-text.ts";
import { ReadAt } from "../parts/read-at.tsx";
import { fragmentOfPlace } from "../place.ts";
import { SearchResults } from "../search/search-results.tsx";
import { useShell } from "../shell.ts";
import { DraftForm } from "./draft-form.tsx";
import { KeyPane } from "./key-pane.tsx";
import type { TreeOptions } from "./key-tree.ts";
import { coversPrefix } from "./level-scan.ts";
import { TreeBar } from "./tree-bar.tsx";
import { TreeView, usageOf } from "./tree-view.tsx";

export function KeysScreen() {
  const shell = useShell();
  const { keys, place } = shell;
  const search = useRef<HTMLInputElement>(null);
  const chosen = place.value.key;
  useEffect(() => {
    void keys.refreshList();
    const onKeyDown = (event: KeyboardEvent) => {
      const isTyping =
        (event.target as Element).closest("input, textarea, select, .editor") !== null;
      if (event.key !== "/" || isTyping || event.ctrlKey || event.metaKey) return;
      event.preventDefault();
      search.current?.focus();
      search.current?.select();
    };
    document.addEventListener("keydown", onKeyDown);
    return () => document.removeEventListener("keydown", onKeyDown);
  }, [keys]);
  useEffect(() => {
    // On a return from another screen, folders that the user has closed stay closed.
    if (chosen !== undefined && chosen !== keys.openKey.peek()) keys.tree.peek().reveal(chosen);
    keys.openKey.value = chosen;
  }, [keys, chosen]);
  const choose = (key: Bytes | undefined) => {
    // The place does not change if this key was chosen already.
    keys.drafts.isCreating.value = false;
    if (key === place.peek().key) keys.refreshes.value++;
    shell.go({ screen: "keys", key });
  };
  const hasPane = chosen !== undefined || keys.drafts.isCreating.value;
  const side = useRef<HTMLElement>(null);
  useLayoutEffect(() => {
    side.current?.querySelector(".tree, .results")?.scrollTo({ top: keys.listPlace.scrollTop });
  }, [keys]);
  const noteScroll = (event: Event) => {
    const list = event.target as Element;
    if (list.matches(".tree, .results")) keys.listPlace.scrollTop = list.scrollTop;
  };
  const hadPane = useRef(hasPane);
  useEffect(() => {
    // In a narrow window the list takes the place of the pane, and of what had the focus.
    if (hadPane.current && !hasPane && isFocusLost()) {
      (side.current?.querySelector<HTMLElement>('[tabindex="0"]') ?? search.current)?.focus();
    }
    hadPane.current = hasPane;
  }, [hasPane]);
  return (
    <div class={hasPane ? "split has-choice" : "split"}>
      <section class="side" aria-label="Tree of keys" ref={side} onScrollCapture={noteScroll}>
        <TreeBar keys={keys} search={search} onCreate={() => keys.createBeside(chosen)} />
        <KeyList chosen={chosen} onChoose={choose} />
      </section>
      <section class="pane" aria-label="Key" tabIndex={-1}>
        <Pane chosen={chosen} onChoose={choose} />
      </section>
    </div>
  );
}

interface PaneProps {
  readonly chosen: Bytes | undefined;
  readonly onChoose: (key: Bytes | undefined) => void;
}

/** The tree, or the results of a search by part of a key. */
function KeyList({ chosen, onChoose }: PaneProps) {
  const { keys } = useShell();
  const tree = keys.tree.value;
  const rows = tree.rows.value;
  // Members group sizes at "/", and know only the newest.
  const hasSizes = tree.options.separator === "/" && tree.options.revision === 0;
  const sizes = hasSizes ? keys.sizes : undefined;
  useEffect(() => {
    const entries = rows.filter(({ kind }) => kind === "folder" || kind === "key");
    void sizes?.load(entries.map(({ folder }) => folder));
  }, [sizes, rows]);
  if (keys.atRevision.value === undefined) {
    return (
      <p class="empty" role="alert">
        "{keys.revision.value}" is not a revision. Type a whole number, or clear the field for the
        newest.
      </p>
    );
  }
  const search = keys.partSearch.value;
  const leap = keys.leap.value;
  return (
    <>
      {search !== undefined ? (
        <SearchResults search={search} chosen={chosen} />
      ) : rows.length === 0 ? (
        <NoKeys {...tree.options} />
      ) : (
        <TreeView
          tree={tree}
          sizes={sizes}
          chosen={chosen}
          onChoose={onChoose}
          isBusy={keys.isReading.value}
          onFolder={(prefix) => (keys.folder.value = prefix)}
        />
      )}
      <div class="quiet legend">
        {leap === undefined ? null : (
          <p class="warning" role="status">
            The revision went from {integerText(leap.from)} to {integerText(leap.to)}, as it does in
            a restore, so the keys were read again.
          </p>
        )}
        <ReadAt readAtMs={keys.readAtMs.value} isOld={false} />
        {search === undefined && rows.some((row) => usageOf(row, sizes) !== undefined) ? (
          <p>Sizes include each key's name and metadata.</p>
        ) : null}
      </div>
      {sizes?.error.value === undefined ? null : (
        <p class="note">The sizes can't be read: {sizes.error.value.message}</p>
      )}
    </>
  );
}

function NoKeys({ typed, ranges }: TreeOptions) {
  if (ranges.length === 0) {
    return (
      <p class="empty">You may not read keys that begin like this. Ask root for the permission.</p>
    );
  }
  const history = (
    <a href={fragmentOfPlace({ screen: "keys", key: typed })}>the history of this key</a>
  );
  if (!coversPrefix(ranges, typed)) {
    return (
      <p class="empty">
        No key that you may read was found.
        {ranges[0]!.start === typed ? <> If it was deleted, see {history}.</> : null}
      </p>
    );
  }
  if (typed === "") return <p class="empty">There is no key yet.</p>;
  return (
    <p class="empty">
      No key begins like this; the search is case-sensitive. If it was deleted, see {history} or{" "}
      <a href={fragmentOfPlace({ screen: "revert", key: typed })}>revert this prefix</a>.
    </p>
  );
}

function Pane({ chosen, onChoose }: PaneProps) {
  const { keys } = useShell();
  const { drafts } = keys;
  const created = drafts.created.value;
  if (created === undefined || !drafts.isCreating.value) {
    if (chosen === undefined) return <p class="empty">Choose a key to see its value.</p>;
    return <KeyPane key={chosen} name={chosen} onClose={() => onChoose(undefined)} />;
  }
  const close = () => {
    drafts.created.value = undefined;
    drafts.isCreating.value = false;
  };
  const finish = () => {
    // Whoever has gone elsewhere during the save stays there.
    if (drafts.isCreating.peek()) {
      // The new key is in no earlier revision.
      keys.revision.value = "";
      onChoose(created.key);
    }
    close();
    keys.noteChange(created.key);
  };
  return (
    <article class="key-pane">
      <h1>New key</h1>
      <DraftForm key={created} draft={created} isUnnamed onSaved={finish} onDiscard={close} />
    </article>
  );
}
