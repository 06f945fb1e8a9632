import { useSignal } from "@preact/signals";

export interface ConfirmButtonProps {
  readonly label: string;
  /** What the second press does. */
  readonly question: string;
  readonly isPlain?: boolean;
  readonly disabled?: boolean;
  readonly onConfirm: () => void;
}

/** A button that has to be pressed twice; whoever goes elsewhere in between has done nothing. */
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
