import type { Clock, Timer } from "@kvorum/base";
import { peerLimits } from "./limits.ts";

export interface FirstResponseOptions {
  readonly clock: Clock;
  /** Ends the questions, as if all had failed. */
  readonly signal?: AbortSignal | undefined;
  /** Not called for a question that was given up. */
  readonly onFailure?: (url: string, error: unknown) => void;
}

/**
 * Returns the first response; undefined if all URLs fail. The next URL is asked after a failure or
 * `nextQuestionMs` of silence, while earlier requests stay open. A frozen or joining member accepts
 * connections but does not respond.
 */
export function firstResponse<Result>(
  urls: readonly string[],
  ask: (url: string, signal: AbortSignal) => Promise<Result>,
  { clock, signal, onFailure }: FirstResponseOptions,
): Promise<Result | undefined> {
  const over = new AbortController();
  const ended = signal === undefined ? over.signal : AbortSignal.any([signal, over.signal]);
  const unasked = [...urls];
  let open = 0;
  let timer: Timer | undefined;
  return new Promise<Result | undefined>((resolve) => {
    const askNext = (): void => {
      timer?.clear();
      const url = ended.aborted ? undefined : unasked.shift();
      if (url === undefined) {
        if (open === 0) resolve(undefined);
        return;
      }
      open++;
      timer = clock.after(peerLimits.nextQuestionMs, askNext);
      ask(url, ended).then(resolve, (error: unknown) => {
        open--;
        if (!ended.aborted) onFailure?.(url, error);
        askNext();
      });
    };
    askNext();
  }).finally(() => {
    timer?.clear();
    over.abort();
  });
}
