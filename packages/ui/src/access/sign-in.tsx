import { useSignal } from "@preact/signals";
import type { RefObject } from "preact";
import { useEffect, useLayoutEffect, useRef } from "preact/hooks";
import { type CallError, callErrorOf } from "../api/call-error.ts";
import { nameText } from "../api/key-text.ts";
import { restoreFocus } from "../browser/focus.ts";
import { ConfirmButton } from "../parts/confirm-button.tsx";
import { Failure } from "../parts/failure.tsx";
import { useShell } from "../shell.ts";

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
  useModal(dialog, { isOpen: isAsked });
  const submit = async (form: HTMLFormElement) => {
    if (isBusy.peek()) return;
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
          <button type="submit" class="main" aria-disabled={isBusy.value}>
            {isBusy.value ? "Signing in …" : "Sign in"}
          </button>
          <CancelButton />
        </p>
      </form>
    </dialog>
  );
}

/** Cancelling ends a locked session, so the button asks first if that would lose work. */
function CancelButton() {
  const { session, hasUnfinishedWork } = useShell();
  const cancel = () => session.giveUp();
  return session.isLocked && hasUnfinishedWork ? (
    <ConfirmButton label="Cancel" question="Really discard unsaved changes" onConfirm={cancel} />
  ) : (
    <button type="button" onClick={cancel}>
      Cancel
    </button>
  );
}

/**
 * Opens and closes the dialog, and then gives the focus back. The browser can't, because a locked
 * session hides what had the focus before the dialog opens.
 */
function useModal(dialog: RefObject<HTMLDialogElement | null>, { isOpen }: { isOpen: boolean }) {
  const focused = useRef<HTMLElement | undefined>(undefined);
  useLayoutEffect(() => {
    const note = (event: FocusEvent) => {
      // The path leads into the editor's shadow root.
      const target = event.composedPath()[0] as HTMLElement;
      if (!dialog.current?.contains(target)) focused.current = target;
    };
    document.addEventListener("focusin", note);
    return () => document.removeEventListener("focusin", note);
  }, [dialog]);
  useEffect(() => {
    if (isOpen) dialog.current?.showModal();
    else if (dialog.current?.open) {
      const before = focused.current;
      dialog.current.close();
      restoreFocus(before);
    }
  }, [dialog, isOpen]);
}
