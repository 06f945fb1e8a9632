import type { KeyValue } from "../api/store.js";
import { Difference } from "../values/difference.js";
import type { Draft } from "./draft.js";
import { keepFocusInPane } from "./keep-focus-in-pane.js";
import { useDismissal } from "./use-dismissal.js";

export interface ReplaceDraftProps {
  readonly draft: Draft;
  /** The version that is to be brought back. */
  readonly old: KeyValue;
  readonly onReplace: () => void;
  readonly onCancel: () => void;
}

/** Asks for confirmation before an old version replaces an unsaved edit. */
export function ReplaceDraft({ draft, old, onReplace, onCancel }: ReplaceDraftProps) {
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
