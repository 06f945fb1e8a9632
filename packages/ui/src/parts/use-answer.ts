import type { ReadonlySignal } from "@preact/signals";
import { useEffect, useMemo } from "preact/hooks";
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
