import { useEffect, useRef } from "preact/hooks";
import type { Bytes } from "../api/bytes.js";
import { useShell } from "../shell.js";
import { DraftForm } from "./draft-form.js";
import { KeyPane } from "./key-pane.js";
import { TreeBar } from "./tree-bar.js";
import { TreeView } from "./tree-view.js";

export function KeysPage() {
  const shell = useShell();
  const { keys, place } = shell;
  const search = useRef<HTMLInputElement>(null);
  const chosen = place.value.key;
  useEffect(() => {
    if (keys.tree.peek().isEmpty) keys.reload();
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
    if (chosen !== undefined) keys.tree.peek().reveal(chosen);
  }, [keys, chosen]);
  const choose = (key: Bytes | undefined) => {
    // The place does not change if this key was chosen already.
    keys.drafts.isCreating.value = false;
    shell.go({ page: "keys", key });
  };
  const hasPane = chosen !== undefined || keys.drafts.isCreating.value;
  return (
    <div class={hasPane ? "split has-choice" : "split"}>
      <section class="side" aria-label="Tree of keys">
        <TreeBar keys={keys} search={search} onCreate={() => keys.createBeside(chosen)} />
        <TreeView
          tree={keys.tree.value}
          isBusy={keys.isReading.value}
          chosen={chosen}
          onChoose={choose}
        />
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
    if (drafts.isCreating.peek()) onChoose(created.key);
    close();
    keys.noteChange(created.key);
  };
  return (
    <article class="key-pane">
      <h1>New key</h1>
      <DraftForm key={created} draft={created} onSaved={finish} onDiscard={close} />
    </article>
  );
}
