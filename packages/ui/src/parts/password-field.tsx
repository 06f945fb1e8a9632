import type { Signal } from "@preact/signals";

/** A field for a new password, which the browser may offer to generate and save. */
export function PasswordField(props: { readonly label: string; readonly value: Signal<string> }) {
  const { label, value } = props;
  return (
    <label class="field">
      <span>{label}</span>
      <input
        type="password"
        required
        autocomplete="new-password"
        value={value.value}
        onInput={(event) => {
          value.value = event.currentTarget.value;
        }}
      />
    </label>
  );
}
