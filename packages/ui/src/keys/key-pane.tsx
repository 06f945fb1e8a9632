import { useSignal } from "@preact/signals";
import type { ComponentChild } from "preact";
import { useCallback, useEffect, useRef } from "preact/hooks";
import type { Bytes } from "../api/bytes.js";
import { type CallError, callErrorOf } from "../api/call-error.js";
import { keyText } from "../api/key-text.js";
import type { KeyValue } from "../api/store.js";
import { VersionList } from "../history/version-list.js";
import { Choice } from "../parts/choice.js";
import { Failure } from "../parts/failure.js";
import { integerText } from "../parts/number-text.js";
import { useAnswer } from "../parts/use-answer.js";
import { fragmentOfPlace } from "../place.js";
import { useShell } from "../shell.js";
import { ValueView } from "../values/value-view.js";
import { DeleteKey } from "./delete-key.js";
import type { Draft } from "./draft.js";
import { DraftForm } from "./draft-form.js";
import { KeyFacts } from "./key-facts.js";
import { ReplaceDraft } from "./replace-draft.js";

/** One key: its value, metadata and history. */
export function KeyPane({ name, onClose }: { readonly name: Bytes; readonly onClose: () => void }) {
  const { store, keys } = useShell();
  const { drafts } = keys;
  const revision = keys.atRevision.value;
  const changes = keys.changesOf(name);
  const ask = useCallback(
    (signal: AbortSignal) => store.get(name, revision, { signal }),
    [store, name, revision, changes],
  );
  const [answer, askAgain] = useAnswer(ask);
  const said = useSignal("");
  const { value: kv, error, isLoading } = answer.value;
  const draft = revision === 0 ? drafts.of(name) : undefined;
  const finish = (what: string) => {
    drafts.drop(name, draft);
    said.value = what;
    keys.noteChange(name);
  };
  return (
    <article class="key-pane">
      <PaneHeader name={name} onClose={onClose} />
      <p class="said" role="status">
        {said.value}
      </p>
      {revision === 0 ? null : (
        <p class="note">As it was at revision {integerText(revision)}; you can bring it back.</p>
      )}
      {error === undefined ? null : (
        <Failure error={error}>
          <button type="button" onClick={() => void askAgain()}>
            Try again
          </button>
        </Failure>
      )}
      {/* A draft stays visible, whatever has happened to the key. */}
      {draft !== undefined ? (
        <DraftForm
          key={draft}
          draft={draft}
          onSaved={() => finish("Saved.")}
          onDiscard={() => finish("")}
        />
      ) : kv !== undefined ? (
        <KeyBody kv={kv} isNewest={revision === 0} onDeleted={() => finish("Deleted.")} />
      ) : (
        <Missing name={name} isLoading={isLoading} hasFailed={error !== undefined} />
      )}
    </article>
  );
}

function PaneHeader({ name, onClose }: { readonly name: Bytes; readonly onClose: () => void }) {
  const back = useRef<HTMLButtonElement>(null);
  useEffect(() => {
    // In a narrow window the pane takes the place of the tree, and of what had the focus.
    if (back.current?.offsetParent) back.current.focus();
  }, []);
  return (
    <header>
      <button type="button" class="back" ref={back} onClick={onClose}>
        ‹ Keys
      </button>
      <h1>{keyText(name)}</h1>
    </header>
  );
}

/** A key that does not exist, with its history if it was deleted. */
function Missing(props: { name: Bytes; isLoading: boolean; hasFailed: boolean }) {
  const { drafts } = useShell().keys;
  const [bringBack, outcome] = useBringBack();
  if (props.isLoading) return <p class="empty">Reading …</p>;
  if (props.hasFailed) return null;
  return (
    <>
      <div class="tools missing">
        <p>There is no such key.</p>
        <button type="button" onClick={() => drafts.create(props.name)}>
          {drafts.created.value?.isBegun ? "Resume editing your new key" : "Create it"}
        </button>
      </div>
      {outcome}
      <VersionList name={props.name} newest={undefined} onBringBack={bringBack} />
    </>
  );
}

/** Begins to restore a version. Also returns the error or question that this may lead to. */
function useBringBack(): [(old: KeyValue) => void, ComponentChild] {
  const { keys } = useShell();
  const failure = useSignal<CallError | undefined>(undefined);
  const question = useSignal<{ old: KeyValue; draft: Draft } | undefined>(undefined);
  const bringBack = async (old: KeyValue, givenUp?: Draft) => {
    question.value = undefined;
    try {
      const draft = await keys.bringBack(old, givenUp);
      question.value = draft && { old, draft };
    } catch (error) {
      failure.value = callErrorOf(error);
    }
  };
  const asked = question.value;
  const outcome = (
    <>
      {failure.value === undefined ? null : <Failure error={failure.value} />}
      {asked === undefined ? null : (
        <ReplaceDraft
          {...asked}
          onReplace={() => void bringBack(asked.old, asked.draft)}
          onCancel={() => (question.value = undefined)}
        />
      )}
    </>
  );
  return [(old) => void bringBack(old), outcome];
}

interface KeyBodyProps {
  readonly kv: KeyValue;
  readonly isNewest: boolean;
  readonly onDeleted: () => void;
}

function KeyBody({ kv, isNewest, onDeleted }: KeyBodyProps) {
  const view = useSignal<"value" | "history">("value");
  const isDeleting = useSignal(false);
  const [bringBack, outcome] = useBringBack();
  return (
    <>
      <KeyFacts kv={kv} />
      <div class="tools">
        <Choice
          label="Show"
          options={[
            { value: "value", label: "Value" },
            { value: "history", label: "History" },
          ]}
          chosen={view.value}
          onChoose={(chosen) => {
            view.value = chosen;
          }}
        />
        {isNewest ? (
          <KeyTools kv={kv} onDelete={() => (isDeleting.value = true)} />
        ) : (
          <button type="button" onClick={() => bringBack(kv)}>
            Bring back …
          </button>
        )}
      </div>
      {outcome}
      {isDeleting.value ? (
        <DeleteKey kv={kv} onDone={onDeleted} onCancel={() => (isDeleting.value = false)} />
      ) : null}
      {view.value === "value" ? (
        <ValueView value={kv.value} />
      ) : (
        <VersionList name={kv.key} newest={kv} onBringBack={bringBack} />
      )}
    </>
  );
}

function KeyTools({ kv, onDelete }: { readonly kv: KeyValue; readonly onDelete: () => void }) {
  const { drafts } = useShell().keys;
  return (
    <>
      <a class="button" href={fragmentOfPlace({ page: "live", key: kv.key })}>
        Watch
      </a>
      <button type="button" onClick={() => drafts.change(kv)}>
        Edit
      </button>
      <button type="button" onClick={onDelete}>
        Delete …
      </button>
    </>
  );
}
