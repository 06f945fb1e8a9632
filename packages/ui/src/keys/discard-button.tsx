import { ConfirmButton } from "../parts/confirm-button.tsx";
import type { Draft } from "./draft.ts";

/** Drops a draft, and asks first if its text is changed. */
export function DiscardButton(props: { label: string; draft: Draft; onDiscard: () => void }) {
  const { label, draft, onDiscard } = props;
  const disabled = draft.isSaving.value;
  return draft.isChanged.value ? (
    <ConfirmButton
      label={label}
      question="Really discard your text"
      disabled={disabled}
      onConfirm={onDiscard}
    />
  ) : (
    <button type="button" disabled={disabled} onClick={onDiscard}>
      {label}
    </button>
  );
}
