import { type ReadonlySignal, useSignal } from "@preact/signals";
import { useCallback, useEffect } from "preact/hooks";
import { type CallError, callErrorOf } from "../api/call-error.js";

export interface Answer<T> {
  /** The newest; kept while another one is awaited and when that fails. */
  readonly value: T | undefined;
  readonly error: CallError | undefined;
  readonly isLoading: boolean;
}

const NOTHING = { value: undefined, error: undefined, isLoading: true };

/**
 * Calls `ask`, and again whenever its identity changes, so it must come from `useCallback`. Returns
 * the answer and a function that asks again.
 */
export function useAnswer<T>(
  ask: (signal: AbortSignal) => Promise<T>,
): [ReadonlySignal<Answer<T>>, () => Promise<void>] {
  const answer = useSignal<Answer<T>>(NOTHING);
  const load = useCallback(
    async (signal: AbortSignal) => {
      answer.value = { ...answer.peek(), isLoading: true };
      try {
        const value = await ask(signal);
        if (!signal.aborted) answer.value = { value, error: undefined, isLoading: false };
      } catch (error) {
        if (signal.aborted) return;
        answer.value = { ...answer.peek(), error: callErrorOf(error), isLoading: false };
      }
    },
    [ask, answer],
  );
  useEffect(() => {
    const aborter = new AbortController();
    answer.value = NOTHING;
    void load(aborter.signal);
    return () => aborter.abort();
  }, [load, answer]);
  return [answer, useCallback(() => load(new AbortController().signal), [load])];
}
