import { EditLink } from "../keys/unsaved.tsx";
import { useDismissal } from "../keys/use-dismissal.ts";
import { useShell } from "../shell.ts";

/** Asks before a sign-out discards unsaved edits or interrupts a revert. */
export function SignOutQuestion({ onCancel }: { readonly onCancel: () => void }) {
  const { keys, revert, session } = useShell();
  const [stay, cancel] = useDismissal(onCancel);
  const edits = keys.drafts.unsaved.value;
  return (
    <div class="conflict" role="alertdialog" aria-label="Sign out">
      <p>
        <strong>Sign out?</strong> {revert.isWriting ? "That interrupts the running revert. " : ""}
        {edits.length === 0 ? "" : "Your unsaved edits of these keys would be lost:"}
      </p>
      <ul class="key-list">
        {edits.map((edit) => (
          <li key={edit.draft}>
            <EditLink edit={edit} onOpen={onCancel} />
          </li>
        ))}
      </ul>
      <p class="actions">
        <button type="button" class="danger" onClick={() => session.signOut()}>
          Discard and sign out
        </button>
        <button type="button" ref={stay} onClick={cancel}>
          Stay signed in
        </button>
      </p>
    </div>
  );
}
