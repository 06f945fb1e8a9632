import { useComputed, useSignal } from "@preact/signals";
import { useLayoutEffect, useRef } from "preact/hooks";
import { Failure } from "../parts/failure.tsx";
import { idText, parseInteger } from "../parts/number-text.ts";
import { IntegerField, TextField } from "../parts/text-field.tsx";
import { Difference } from "../values/difference.tsx";
import { Editor } from "../values/editor.tsx";
import { jsonPieces } from "../values/json-pieces.ts";
import { formsOf } from "../values/value-format.ts";
import { Conflict } from "./conflict.tsx";
import { DiscardButton } from "./discard-button.tsx";
import type { Draft } from "./draft.ts";
import { keepFocusInPane } from "./keep-focus-in-pane.ts";

export interface DraftFormProps {
  readonly draft: Draft;
  /** The key has no name yet, so its field gets the focus rather than the value. */
  readonly isUnnamed?: boolean;
  readonly onSaved: () => void;
  readonly onDiscard: () => void;
}

/** The form for editing a value, or for creating a key. */
export function DraftForm({ draft, isUnnamed = false, onSaved, onDiscard }: DraftFormProps) {
  const { text, conflict, error, isSaving, isHex } = draft;
  const seen = draft.seen.value;
  const problem = useComputed(() => problemOf(draft));
  const language = isHex || seen === undefined ? "text" : languageOf(seen.value);
  /** Incremented to recreate the editor when the text is changed from outside it. */
  const round = useSignal(0);
  // Once saved, a new key leaves this form, and what was typed meanwhile would be lost.
  const isReadOnly = isSaving.value && seen === undefined;
  useLayoutEffect(() => draft.show(), [draft]);
  const format = () => {
    const pieces = jsonPieces(text.peek());
    if (pieces === undefined) return;
    text.value = pieces.map((piece) => piece.text).join("");
    round.value++;
  };
  const save = async () => {
    if (await draft.save()) onSaved();
  };
  if (conflict.value !== undefined) {
    return <Conflict draft={draft} current={conflict.value} onDiscard={onDiscard} onKeep={save} />;
  }
  return (
    <form
      class="draft"
      ref={keepFocusInPane}
      onSubmit={(event) => {
        event.preventDefault();
        void save();
      }}
      onKeyDown={(event) => {
        if (event.key !== "Enter" || !(event.ctrlKey || event.metaKey)) return;
        event.preventDefault();
        event.currentTarget.requestSubmit();
      }}
    >
      {seen === undefined ? <NewKeyFields draft={draft} takesFocus={isUnnamed} /> : null}
      {isHex ? (
        <p class="quiet">This value is not text: each byte is shown as two hex digits.</p>
      ) : null}
      <Editor
        key={round.value}
        text={text.peek()}
        language={language}
        label="Value"
        takesFocus={(!isUnnamed || seen !== undefined) && !isSaving.value}
        isReadOnly={isReadOnly}
        onChange={(changed) => {
          text.value = changed;
        }}
      />
      <ReplacedValue draft={draft} />
      <LeaseNote draft={draft} />
      {problem.value === undefined ? null : <p class="warning">{problem}</p>}
      {error.value === undefined ? null : <Failure error={error.value} />}
      <p class="actions">
        <SaveButton isSaving={isSaving.value} />
        {language === "json" ? (
          <button type="button" onClick={format}>
            One value a line
          </button>
        ) : null}
        <DiscardButton label="Discard" draft={draft} onDiscard={onDiscard} />
      </p>
    </form>
  );
}

function ReplacedValue({ draft }: { readonly draft: Draft }) {
  const seen = draft.seen.value;
  if (seen === undefined || !draft.showsReplaced.value) return null;
  return (
    <>
      <h2>From the present value to yours</h2>
      <Difference before={seen.value} after={draft.value ?? ""} />
    </>
  );
}

function LeaseNote({ draft }: { readonly draft: Draft }) {
  const seen = draft.seen.value;
  const kept = draft.keptLeaseOf(seen);
  if (kept !== undefined)
    return <p class="note">The key keeps its lease {idText(kept)}, and ends with it.</p>;
  const ttlSeconds = parseInteger(draft.ttlSeconds.value);
  // After a conflict, the field for the time is gone.
  if (seen !== undefined && ttlSeconds)
    return <p class="note">The key gets a new lease, and expires after {ttlSeconds} s.</p>;
  const lease = draft.leaseToRestore;
  if (lease === undefined) return null;
  const id = idText(lease.id);
  if (!lease.hasEnded)
    return <p class="note">The key gets its lease {id} back, and ends with it.</p>;
  return <p class="warning">Its lease {id} has ended. Saved like this, the key never expires.</p>;
}

function SaveButton({ isSaving }: { readonly isSaving: boolean }) {
  return (
    <button type="submit" class="main" aria-disabled={isSaving} aria-keyshortcuts="Control+Enter">
      {isSaving ? "Saving …" : "Save"}
    </button>
  );
}

function NewKeyFields({ draft, takesFocus }: { draft: Draft; takesFocus: boolean }) {
  const { name, ttlSeconds, isSaving, formerLease } = draft;
  const field = useRef<HTMLInputElement>(null);
  useLayoutEffect(() => {
    if (takesFocus) field.current?.focus();
  }, [takesFocus]);
  return (
    <div class="fields">
      <TextField
        label="Key"
        value={name}
        inputRef={field}
        readOnly={isSaving.value}
        isWide
        required
        class="mono"
      />
      <IntegerField
        label="Expires after (seconds)"
        value={ttlSeconds}
        readOnly={isSaving.value}
        placeholder={formerLease.value?.hasEnded === false ? "with its lease" : "never"}
      />
    </div>
  );
}

function languageOf(value: string): "json" | "yaml" | "text" {
  const { names } = formsOf(value);
  return names.includes("json") ? "json" : names.includes("yaml") ? "yaml" : "text";
}

/** What may be wrong with the text. It can be saved all the same, unless it is no value at all. */
function problemOf(draft: Draft): string | undefined {
  if (draft.value === undefined) return "Only pairs of the digits 0-9 and a-f can be saved.";
  const seen = draft.seen.value;
  if (seen === undefined || !formsOf(seen.value).names.includes("json")) return undefined;
  try {
    JSON.parse(draft.text.value);
    return undefined;
  } catch (error) {
    return `The value is no longer valid JSON: ${(error as Error).message}`;
  }
}
