import { useSignal } from "@preact/signals";

export interface ConfirmButtonProps {
  readonly label: string;
  /** What the second press does. */
  readonly question: string;
  readonly isPlain?: boolean;
  readonly disabled?: boolean;
  /** If it returns a promise, the button says that it is working until that is settled. */
  readonly onConfirm: () => unknown;
}

/** A button that must be pressed twice. Escape, or moving the focus away, cancels it. */
export function ConfirmButton(props: ConfirmButtonProps) {
  const isAsking = useSignal(false);
  const isWorking = useSignal(false);
  const confirm = async () => {
    isWorking.value = true;
    try {
      await props.onConfirm();
    } finally {
      isWorking.value = false;
    }
  };
  return (
    <button
      type="button"
      class={isAsking.value ? "danger" : props.isPlain === true ? "plain" : ""}
      disabled={props.disabled}
      aria-disabled={isWorking.value || undefined}
      onBlur={() => {
        isAsking.value = false;
      }}
      onKeyDown={({ key }) => {
        if (key === "Escape") isAsking.value = false;
      }}
      onClick={() => {
        if (isWorking.peek()) return;
        if (isAsking.peek()) void confirm();
        isAsking.value = !isAsking.peek();
      }}
    >
      {isWorking.value ? "Working …" : isAsking.value ? props.question : `${props.label} …`}
    </button>
  );
}
