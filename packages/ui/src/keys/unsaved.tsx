import { failureText } from "../api/advice.ts";
import { keyText } from "../api/key-text.ts";
import { KeyLink } from "../parts/key-link.tsx";
import { useShell } from "../shell.ts";
import type { UnsavedEdit } from "./drafts.ts";

/** Reports the saves and deletes that failed, wherever their own form does not. */
export function FailedWrites() {
  const { drafts, failedDeletes } = useShell().keys;
  return (
    <>
      {drafts.unsaved.value.map((edit) => {
        const { isShown, conflict, error } = edit.draft;
        if (isShown.value || (conflict.value ?? error.value) === undefined) return null;
        return (
          <p key={edit.draft} class="failure" role="alert">
            <strong>Save failed:</strong> <EditLink edit={edit} />.{" "}
            {error.value === undefined
              ? "The key has changed meanwhile."
              : failureText(error.value)}{" "}
            Your text is kept.
          </p>
        );
      })}
      {failedDeletes.value.map((failed) => (
        <p key={failed} class="failure" role="alert">
          <strong>Delete failed:</strong> <KeyLink name={failed.key} />. {failed.why()}{" "}
          <button
            type="button"
            class="link"
            onClick={() => {
              failedDeletes.value = failedDeletes.peek().filter((other) => other !== failed);
            }}
          >
            Dismiss
          </button>
        </p>
      ))}
    </>
  );
}

/** The key of an unsaved edit, which leads to its form. */
export function EditLink({ edit, onOpen }: { edit: UnsavedEdit; onOpen?: () => void }) {
  const shell = useShell();
  const open = () => {
    onOpen?.();
    shell.openEdit(edit);
  };
  return (
    <button type="button" class="link key-name" onClick={open}>
      {edit.key === undefined ? `new key ${edit.draft.name.value}` : keyText(edit.key)}
    </button>
  );
}

/** What the marked element says in its `aria-description`, since the mark is no part of a name. */
export const UNSAVED = "has unsaved edits";

export function UnsavedMark() {
  return (
    <span class="unsaved" aria-hidden="true">
      unsaved
    </span>
  );
}
