import type { MessagePort } from "node:worker_threads";
import { Pacer } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { type SentError, sentError } from "../errors/sent-error.ts";

/** Progress of the background verification that follows opening. */
export type VerifyMessage =
  | { readonly kind: "verified"; readonly bucket: string }
  | { readonly kind: "corrupt"; readonly error: SentError };

/** A verification that is running in the thread. */
export interface ServedVerification {
  /** Pauses until each call has been matched by a `resume`. */
  pause(): void;
  resume(): void;
}

export interface VerificationSteps {
  readonly steps: Iterator<string | undefined, void>;
  /** The sleep after each step, as a multiple of the time that it took. Default: none. */
  readonly restRatio?: number;
}

/**
 * The worker's side of `Verification`. Runs `steps` one at a time, so that other requests are
 * served in between. A step yields a bucket's name once that bucket is verified.
 */
export function serveVerification(
  port: MessagePort,
  file: string,
  { steps, restRatio = 0 }: VerificationSteps,
): ServedVerification {
  const send = (message: VerifyMessage): void => port.postMessage(message);
  const pacer = new Pacer("verification", nodeClock);
  let pauses = 0;
  let isHeld = false;
  const step = (): void => {
    isHeld = pauses > 0;
    if (isHeld) return;
    const startMs = nodeClock.nowMs();
    try {
      const next = steps.next();
      if (next.done) return;
      if (next.value !== undefined) send({ kind: "verified", bucket: next.value });
      if (restRatio === 0) setImmediate(step);
      else void pacer.pace(nodeClock.nowMs() - startMs, restRatio).then(step);
    } catch (error) {
      send({ kind: "corrupt", error: sentError(error, file) });
    }
  };
  setImmediate(step);
  return {
    pause: () => {
      pauses++;
    },
    resume: () => {
      if (--pauses > 0 || !isHeld) return;
      isHeld = false;
      setImmediate(step);
    },
  };
}
