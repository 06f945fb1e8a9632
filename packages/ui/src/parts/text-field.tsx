import type { Signal } from "@preact/signals";
import type { Ref } from "preact";
import { INTEGER_PATTERN } from "./number-text.ts";

export interface TextFieldProps {
  readonly label: string;
  readonly value: Signal<string>;
  readonly required?: boolean;
  readonly readOnly?: boolean;
  readonly class?: string;
  readonly placeholder?: string;
  readonly pattern?: string;
  readonly inputMode?: "numeric";
  /** The field takes the room that is left. */
  readonly isWide?: boolean;
  readonly inputRef?: Ref<HTMLInputElement>;
  /** Another text stands in the field. */
  readonly onText?: () => void;
}

/** A named field whose text lives in a signal. */
export function TextField({ label, value, isWide, onText, inputRef, ...input }: TextFieldProps) {
  return (
    <label class={isWide === true ? "field wide" : "field"}>
      <span>{label}</span>
      <input
        autocomplete="off"
        spellcheck={false}
        {...input}
        ref={inputRef ?? null}
        value={value.value}
        onInput={(event) => {
          value.value = event.currentTarget.value;
          onText?.();
        }}
      />
    </label>
  );
}

/** A field for a whole number, which `parseInteger` reads. */
export function IntegerField(props: Omit<TextFieldProps, "pattern" | "inputMode">) {
  return <TextField {...props} inputMode="numeric" pattern={INTEGER_PATTERN} />;
}
