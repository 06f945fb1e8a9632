import { useSignal } from "@preact/signals";
import type { ComponentChild } from "preact";
import { useCallback, useEffect, useRef } from "preact/hooks";
import type { Bytes } from "../api/bytes.ts";
import { type CallError, callErrorOf } from "../api/call-error.ts";
import { keyText } from "../api/key-text.ts";
import type { KeyValue } from "../api/store.ts";
import { Choice } from "../parts/choice.tsx";
import { Failure } from "../parts/failure.tsx";
import { integerText } from "../parts/number-text.ts";
import type { Result } from "../parts/question.ts";
import { ReadAt } from "../parts/read-at.tsx";
import { useResponse } from "../parts/use-response.ts";
import { fragmentOfPlace } from "../place.ts";
import { useShell } from "../shell.ts";
import { Difference } from "../values/difference.tsx";
import { ValueView } from "../values/value-view.tsx";
import { VersionList } from "../versions/version-list.tsx";
import { DeleteKey } from "./delete-key.tsx";
import type { Draft } from "./draft.ts";
import { DraftForm } from "./draft-form.tsx";
import { keepFocusInPane } from "./keep-focus-in-pane.ts";
import { KeyFacts } from "./key-facts.tsx";
import type { Seen } from "./keys-state.ts";
import { useDismissal } from "./use-dismissal.ts";

/** One key: its value, metadata and versions. */
export function KeyPane({ name, onClose }: { readonly name: Bytes; readonly onClose: () => void }) {
  const { keys } = useShell();
  const { drafts } = keys;
  const revision = keys.atRevision.value;
  const [result, askAgain] = useKey(name, revision);
  const { value: kv, error, readAtMs } = result;
  const draft = revision === 0 ? drafts.of(name) : undefined;
  const seen = useSeen(kv, {
    isShownAsNewest: revision === 0 && draft === undefined && readAtMs !== undefined,
  });
  /** The outcome of the last write. It goes with whatever the user does next. */
  const said = useSignal("");
  const unsay = () => {
    said.value = "";
  };
  useEffect(unsay, [revision, keys.refreshes.value]);
  const finish = (what: string, dropped?: Draft) => {
    drafts.drop(name, dropped);
    said.value = what;
    keys.noteChange(name);
  };
  return (
    <article class="key-pane" onClickCapture={unsay} onKeyDownCapture={unsay}>
      <PaneHeader name={name} onClose={onClose} />
      <p class="said" role="status">
        {said.value}
      </p>
      {revision ? <p class="note">As it was at revision {integerText(revision)}.</p> : null}
      {error === undefined ? null : (
        <Failure error={error}>
          <button type="button" onClick={askAgain}>
            Try again
          </button>
        </Failure>
      )}
      {/* A draft stays visible, whatever has happened to the key. */}
      {draft !== undefined ? (
        <DraftForm
          key={draft}
          draft={draft}
          onSaved={() =>
            finish(draft.key === name ? "Saved." : `Saved as ${keyText(draft.key)}.`, draft)
          }
          onDiscard={() => finish("", draft)}
        />
      ) : revision === undefined ? null : readAtMs === undefined ? (
        error === undefined && <p class="empty">Reading …</p>
      ) : (
        <>
          <ReadAt {...result} />
          {kv === undefined ? (
            <Missing name={name} revision={revision} seen={seen} />
          ) : (
            <KeyBody
              kv={kv}
              isNewest={revision === 0}
              seen={seen}
              onView={askAgain}
              onDeleted={() => finish("Deleted.")}
            />
          )}
        </>
      )}
    </article>
  );
}

/** Reads the key. A write discards the result; a refresh leaves it until the next one arrives. */
function useKey(
  name: Bytes,
  revision: number | undefined,
): [Result<KeyValue | undefined>, () => void] {
  const { store, keys } = useShell();
  const ask = useCallback(
    async (signal: AbortSignal) =>
      revision === undefined ? undefined : store.get(name, revision, { signal }),
    [store, name, revision, keys.changesOf(name)],
  );
  const [result, askAgain] = useResponse(ask);
  const refreshes = keys.refreshes.value;
  const first = useRef(refreshes);
  useEffect(() => {
    if (refreshes !== first.current) void askAgain();
  }, [refreshes]);
  return [result.value, () => void askAgain()];
}

/** The version that was last on show as the newest. */
function useSeen(kv: KeyValue | undefined, { isShownAsNewest }: { isShownAsNewest: boolean }) {
  const newest = useRef<Seen>("nothing");
  if (isShownAsNewest) newest.current = kv;
  return newest.current;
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

/** A key that does not exist, with its versions if it was deleted. */
function Missing(props: { name: Bytes; revision: number; seen: Seen }) {
  const { drafts } = useShell().keys;
  const [bringBack, outcome] = useBringBack(props.seen);
  return (
    <>
      <div class="tools missing">
        <p>{props.revision === 0 ? "There is no such key." : "There was no such key then."}</p>
        <button type="button" onClick={() => drafts.create(props.name)}>
          {drafts.created.value?.isBegun.value ? "Resume editing your new key" : "Create it"}
        </button>
      </div>
      {outcome}
      <VersionList
        name={props.name}
        revision={props.revision}
        newest={undefined}
        onBringBack={bringBack}
      />
    </>
  );
}

/** Begins to restore a version. Also returns the error or question that this may lead to. */
function useBringBack(seen: Seen): [(old: KeyValue) => void, ComponentChild] {
  const { keys } = useShell();
  const failure = useSignal<CallError | undefined>(undefined);
  const question = useSignal<{ old: KeyValue; draft: Draft } | undefined>(undefined);
  const bringBack = async (old: KeyValue, givenUp?: Draft) => {
    question.value = undefined;
    failure.value = undefined;
    try {
      const draft = await keys.bringBack(old, { seen, givenUp });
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
  readonly seen: Seen;
  /** The user has switched between the value and the versions. */
  readonly onView: () => void;
  readonly onDeleted: () => void;
}

function KeyBody({ kv, isNewest, seen, onView, onDeleted }: KeyBodyProps) {
  const view = useSignal<"value" | "history">("value");
  /** The version that the question is about, whatever is read while it is open. */
  const deleting = useSignal<KeyValue | undefined>(undefined);
  const [bringBack, outcome] = useBringBack(seen);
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
            onView();
          }}
        />
        {isNewest ? (
          <KeyTools kv={kv} onDelete={() => (deleting.value ??= kv)} />
        ) : (
          <button type="button" onClick={() => bringBack(kv)}>
            Bring back …
          </button>
        )}
      </div>
      {outcome}
      {deleting.value === undefined ? null : (
        <DeleteKey
          kv={deleting.value}
          onDone={onDeleted}
          onCancel={() => (deleting.value = undefined)}
        />
      )}
      {view.value === "value" ? (
        <ValueView value={kv.value} />
      ) : (
        <VersionList name={kv.key} revision={kv.modRevision} newest={kv} onBringBack={bringBack} />
      )}
    </>
  );
}

function KeyTools({ kv, onDelete }: { readonly kv: KeyValue; readonly onDelete: () => void }) {
  const { keys, live } = useShell();
  return (
    <>
      <a
        class="button"
        href={fragmentOfPlace({ screen: "live", key: kv.key })}
        onClick={() => live.watchPrefix(kv.key)}
      >
        Watch
      </a>
      <button type="button" onClick={() => keys.drafts.change(kv)}>
        Edit
      </button>
      <button type="button" onClick={onDelete}>
        Delete …
      </button>
    </>
  );
}

interface ReplaceDraftProps {
  readonly draft: Draft;
  /** The version that is to be brought back. */
  readonly old: KeyValue;
  readonly onReplace: () => void;
  readonly onCancel: () => void;
}

/** Asks for confirmation before an old version replaces an unsaved edit. */
function ReplaceDraft({ draft, old, onReplace, onCancel }: ReplaceDraftProps) {
  const [keep, cancel] = useDismissal(onCancel);
  return (
    <div class="conflict" ref={keepFocusInPane} role="alertdialog" aria-label="Replace your text">
      <p>
        <strong>You have an unsaved change of this key.</strong> The old version would replace it.
      </p>
      <h2>From your text to the old version</h2>
      <Difference before={draft.value ?? ""} after={old.value} />
      <p class="actions">
        <button type="button" class="danger" onClick={onReplace}>
          Replace mine
        </button>
        <button type="button" ref={keep} onClick={cancel}>
          Keep mine
        </button>
      </p>
    </div>
  );
}
