import type { ReadonlySignal } from "@preact/signals";
import { useEffect, useMemo } from "preact/hooks";
import { Code } from "../api/call-error.ts";
import { useShell } from "../shell.ts";
import { Question, type Result } from "./question.ts";

/** How long a poll may be overdue. One that has to wait for a frozen member takes up to 6 s. */
const OVERDUE_MS = 8_000;

type Asked<T> = [result: ReadonlySignal<Result<T>>, askAgain: () => Promise<void>];

/**
 * Calls `ask`, and again whenever its identity changes, so it must come from `useCallback`. Returns
 * the result, which is never that of an earlier `ask`, and a function that asks again.
 */
export function useResponse<T>(
  ask: (signal: AbortSignal) => Promise<T>,
  oldAfterMs?: number,
): Asked<T> {
  const { clock } = useShell();
  const question = useMemo(() => new Question(ask, clock, oldAfterMs), [ask, clock, oldAfterMs]);
  useEffect(() => {
    void question.ask();
    return () => question.stop();
  }, [question]);
  return [question.result, question.ask];
}

/** Like `useResponse`, and repeats the call, one at a time; by default while the tab is visible. */
export function usePolledResponse<T>(
  ask: (signal: AbortSignal) => Promise<T>,
  { everyMs, whileHidden = false }: { readonly everyMs: number; readonly whileHidden?: boolean },
): Asked<T> {
  const { clock } = useShell();
  const [result, askAgain] = useResponse(ask, everyMs + OVERDUE_MS);
  useEffect(() => {
    const poll = () => {
      const { isLoading, error } = result.peek();
      // Whoever did not want to sign in, or may not ask, is not refused again every few seconds.
      const isRefused =
        error?.code === Code.unauthenticated || error?.code === Code.permissionDenied;
      if (!isLoading && !isRefused && (whileHidden || !document.hidden)) void askAgain();
    };
    const timer = clock.every(everyMs, poll);
    document.addEventListener("visibilitychange", poll);
    return () => {
      timer.clear();
      document.removeEventListener("visibilitychange", poll);
    };
  }, [clock, everyMs, whileHidden, result, askAgain]);
  return [result, askAgain];
}
