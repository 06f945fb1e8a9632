import { useSignal } from "@preact/signals";

export interface ConfirmButtonProps {
  readonly label: string;
  /** What the second press does. */
  readonly question: string;
  readonly isPlain?: boolean;
  readonly disabled?: boolean;
  readonly onConfirm: () => void;
}

/** A button that must be pressed twice. Moving the focus away in between cancels it. */
export function ConfirmButton(props: ConfirmButtonProps) {
  const isAsking = useSignal(false);
  return (
    <button
      type="button"
      class={isAsking.value ? "danger" : props.isPlain === true ? "plain" : ""}
      disabled={props.disabled}
      onBlur={() => {
        isAsking.value = false;
      }}
      onClick={(event) => {
        // The second half of a double click has not seen the question.
        if (event.detail > 1) return;
        if (isAsking.peek()) props.onConfirm();
        isAsking.value = !isAsking.peek();
      }}
    >
      {isAsking.value ? props.question : `${props.label} …`}
    </button>
  );
}
