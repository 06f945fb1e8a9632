import type { KeyValue } from "../api/store.ts";
import { idText } from "../parts/number-text.ts";
import { Difference } from "../values/difference.tsx";
import { DiscardButton } from "./discard-button.tsx";
import type { Draft } from "./draft.ts";
import { keepFocusInPane } from "./keep-focus-in-pane.ts";

export interface ConflictProps {
  readonly draft: Draft;
  readonly current: KeyValue | "deleted";
  /** The draft goes, and the key stays as it is. */
  readonly onDiscard: () => void;
  /** The draft is to replace what the key is now. */
  readonly onKeep: () => Promise<void>;
}

/** Shows a write conflict: both values, and a choice between them. */
export function Conflict({ draft, current, onDiscard, onKeep }: ConflictProps) {
  const seen = draft.seen.value;
  const what =
    current === "deleted"
      ? "Somebody deleted this key meanwhile."
      : seen === undefined
        ? "There is such a key already."
        : current.modRevision > seen.modRevision
          ? `Somebody changed this key meanwhile, at revision ${current.modRevision}.`
          : "The cluster was restored or replaced meanwhile, and this key has changed.";
  return (
    <div class="conflict" ref={keepFocusInPane} role="alert">
      <p>
        <strong>{what}</strong> Nothing was saved, and your text is still here.
      </p>
      {current === "deleted" && draft.keptLeaseOf(seen) !== undefined ? (
        <p class="warning">It had a lease. Saved again, it gets that lease back if it can.</p>
      ) : null}
      {current === "deleted" || current.lease === "0" ? null : (
        <p class="warning">
          The key has the lease {idText(current.lease)}.{" "}
          {draft.keptLeaseOf(current) === undefined
            ? "If you overwrite it, it loses that lease, and expires as your form said."
            : "If you overwrite it, it keeps that lease, and your text ends with it."}
        </p>
      )}
      <h2>From what the key is now to your text</h2>
      <Difference before={current === "deleted" ? "" : current.value} after={draft.value ?? ""} />
      <p class="actions">
        <button
          type="button"
          onClick={() => {
            draft.accept();
            void onKeep();
          }}
        >
          Overwrite with mine
        </button>
        <button type="button" class="main" onClick={() => draft.goOnEditing()}>
          Keep editing
        </button>
        <DiscardButton label="Discard mine" draft={draft} onDiscard={onDiscard} />
      </p>
    </div>
  );
}
