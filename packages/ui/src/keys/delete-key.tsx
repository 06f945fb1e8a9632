import { useSignal } from "@preact/signals";
import { failureText } from "../api/advice.ts";
import { type CallError, callErrorOf } from "../api/call-error.ts";
import type { KeyValue } from "../api/store.ts";
import { Failure } from "../parts/failure.tsx";
import { useShell } from "../shell.ts";
import { Difference } from "../values/difference.tsx";
import { keepFocusInPane } from "./keep-focus-in-pane.ts";
import { useDismissal } from "./use-dismissal.ts";

export interface DeleteKeyProps {
  readonly kv: KeyValue;
  readonly onDone: () => void;
  readonly onCancel: () => void;
}

/** Asks for confirmation before deleting, and again if the key has changed meanwhile. */
export function DeleteKey({ kv, onDone, onCancel }: DeleteKeyProps) {
  const { writes, keys } = useShell();
  const seen = useSignal(kv);
  const error = useSignal<CallError | undefined>(undefined);
  const isDeleting = useSignal(false);
  const [keep, cancel] = useDismissal(onCancel);
  const isChanged = seen.value !== kv;
  const remove = async () => {
    if (isDeleting.peek()) return;
    isDeleting.value = true;
    error.value = undefined;
    let why: (() => string) | undefined;
    try {
      const result = await writes.delete(seen.peek());
      if (result.isDone || result.current === undefined) onDone();
      else {
        seen.value = result.current;
        why = () => "Somebody changed this key meanwhile.";
      }
    } catch (cause) {
      error.value = callErrorOf(cause);
      why = () => failureText(callErrorOf(cause));
    }
    isDeleting.value = false;
    if (why === undefined || keep.current?.isConnected) return;
    keys.failedDeletes.value = [...keys.failedDeletes.peek(), { key: kv.key, why }];
  };
  return (
    <div class="conflict" ref={keepFocusInPane} role="alertdialog" aria-label="Delete this key">
      {isChanged ? (
        <>
          <p>
            <strong>Somebody changed this key meanwhile.</strong> It was not deleted. What changed:
          </p>
          <Difference before={kv.value} after={seen.value.value} />
        </>
      ) : (
        <p>Delete this key? Its history stays until the next compaction.</p>
      )}
      {error.value === undefined ? null : <Failure error={error.value} />}
      <p class="actions">
        <button
          type="button"
          class="danger"
          aria-disabled={isDeleting.value}
          onClick={() => void remove()}
        >
          {isDeleting.value ? "Deleting …" : isChanged ? "Delete anyway" : "Delete"}
        </button>
        <button type="button" ref={keep} disabled={isDeleting.value} onClick={cancel}>
          Keep it
        </button>
      </p>
    </div>
  );
}
