import type { Clock, Timer } from "@kvorum/base";
import { canceledError, deadlineError } from "../client-error.ts";
import { listenForAbort, stopListening } from "./listen-for-abort.ts";

interface Bounds {
  readonly signal: AbortSignal | undefined;
  /** On the monotonic clock. */
  readonly deadlineMs: number | undefined;
}

/**
 * Waits for `promise` until the signal fires or the deadline passes. Its work is not cancelled.
 * @throws ClientError "CANCELLED" | "DEADLINE_EXCEEDED", and what `promise` throws
 */
export function unlessAborted<Value>(
  promise: Promise<Value>,
  { signal, deadlineMs }: Bounds,
  clock: Clock,
): Promise<Value> {
  let timer: Timer | undefined;
  let onAbort = (): void => undefined;
  return new Promise<Value>((resolve, reject) => {
    promise.then(resolve, reject);
    onAbort = () => reject(canceledError(signal?.reason));
    if (signal?.aborted) onAbort();
    listenForAbort(signal, onAbort);
    if (deadlineMs === undefined) return;
    const leftMs = Math.max(0, deadlineMs - clock.nowMs());
    timer = clock.after(leftMs, () => reject(deadlineError(undefined)));
  }).finally(() => {
    timer?.clear();
    stopListening(signal, onAbort);
  });
}
