import { useSignal } from "@preact/signals";
import { useEffect, useRef } from "preact/hooks";
import { type CallError, callErrorOf } from "../api/call-error.js";
import { nameText } from "../api/key-text.js";
import { Failure } from "../parts/failure.js";
import { useShell } from "../shell.js";

/**
 * Prompts for a sign-in when a call needs a user. If the session's own user signs in again, the
 * call continues and no input is lost.
 */
export function SignIn() {
  const shell = useShell();
  const { session } = shell;
  const dialog = useRef<HTMLDialogElement>(null);
  const error = useSignal<CallError | undefined>(undefined);
  const isBusy = useSignal(false);
  const isAsked = session.isAsking.value;
  useEffect(() => {
    if (isAsked) dialog.current?.showModal();
    else dialog.current?.close();
  }, [isAsked]);
  const submit = async (form: HTMLFormElement) => {
    const fields = new FormData(form);
    isBusy.value = true;
    error.value = undefined;
    try {
      await shell.signIn(String(fields.get("name")), String(fields.get("password")));
    } catch (cause) {
      error.value = callErrorOf(cause);
    } finally {
      isBusy.value = false;
    }
  };
  const onClose = () => {
    dialog.current?.querySelector("form")?.reset();
    error.value = undefined;
    // A stray Escape must not cost the user of a locked session their unsaved text.
    if (session.isLocked) dialog.current?.showModal();
    else session.giveUp();
  };
  return (
    <dialog ref={dialog} aria-labelledby="sign-in" onClose={onClose}>
      <form
        onSubmit={(event) => {
          event.preventDefault();
          void submit(event.currentTarget);
        }}
      >
        <h2 id="sign-in">Sign in</h2>
        <p class="quiet">
          {session.isLocked
            ? `The session has expired. Sign in as ${nameText(session.user ?? "")} to continue. Cancelling, or signing in as another user, discards unsaved changes.`
            : "This cluster requires authentication."}
        </p>
        {!isAsked || session.isLocked || !shell.hasUnfinishedWork ? null : (
          <p class="warning">Signing in discards your unsaved edits. To copy them first, cancel.</p>
        )}
        <label class="field">
          <span>User</span>
          <input name="name" required autocomplete="username" spellcheck={false} />
        </label>
        <label class="field">
          <span>Password</span>
          <input name="password" type="password" autocomplete="current-password" />
        </label>
        {error.value === undefined ? null : <Failure error={error.value} />}
        <p class="actions">
          <button type="submit" class="main" disabled={isBusy.value}>
            {isBusy.value ? "Signing in …" : "Sign in"}
          </button>
          <button type="button" onClick={() => session.giveUp()}>
            Cancel
          </button>
        </p>
      </form>
    </dialog>
  );
}
