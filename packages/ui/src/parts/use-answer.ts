import type { Clock } from "@kvorum/base";
import type { ReadonlySignal } from "@preact/signals";
import { useEffect, useMemo } from "preact/hooks";
import { Code } from "../api/call-error.js";
import { type Answer, Question } from "./question.js";

/**
 * Calls `ask`, and again whenever its identity changes, so it must come from `useCallback`. Returns
 * the answer, which is never that of an earlier `ask`, and a function that asks again.
 */
export function useAnswer<T>(
  ask: (signal: AbortSignal) => Promise<T>,
): [ReadonlySignal<Answer<T>>, () => Promise<void>] {
  const question = useMemo(() => new Question(ask), [ask]);
  useEffect(() => {
    void question.ask();
    return () => question.stop();
  }, [question]);
  return [question.answer, question.ask];
}

/** Like `useAnswer`, and repeats the call, one at a time, while the tab is visible. */
export function usePolledAnswer<T>(
  ask: (signal: AbortSignal) => Promise<T>,
  { clock, everyMs }: { readonly clock: Clock; readonly everyMs: number },
): ReadonlySignal<Answer<T>> {
  const [answer, askAgain] = useAnswer(ask);
  useEffect(() => {
    const timer = clock.every(everyMs, () => {
      const { isLoading, error } = answer.peek();
      // These last until somebody else signs in, which starts a new session.
      const isRefused =
        error?.code === Code.unauthenticated || error?.code === Code.permissionDenied;
      if (!isLoading && !isRefused && !document.hidden) void askAgain();
    });
    return () => timer.clear();
  }, [clock, everyMs, answer, askAgain]);
  return answer;
}
