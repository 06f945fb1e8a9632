import { ConfirmButton } from "../parts/confirm-button.js";
import { useShell } from "../shell.js";
import type { Change } from "./change.js";

/** Shows whether authentication is enabled, and toggles it. */
export function AuthSwitch({ change }: { readonly change: Change }) {
  const shell = useShell();
  const isEnabled = shell.host.value?.isAuthEnabled;
  if (isEnabled === undefined || isEnabled === null) return null;
  return (
    <p class="auth">
      <span>
        {isEnabled ? (
          <>
            Authentication is <strong>on</strong>
            {shell.userName.value === undefined ? "." : `, and you are ${shell.userName.value}.`}
          </>
        ) : (
          <>
            Authentication is <strong>off</strong>: whoever reaches the cluster may do everything.
          </>
        )}
      </span>
      {isEnabled ? (
        <ConfirmButton
          label="Turn it off"
          question="Really turn authentication off"
          onConfirm={() => change("disable", {})}
        />
      ) : (
        <button type="button" onClick={() => void change("enable", {})}>
          Turn it on
        </button>
      )}
    </p>
  );
}
