import { useCallback, useRef } from "preact/hooks";
import type { SummaryAnswer } from "../host-api.js";
import { usePolledAnswer } from "../parts/use-answer.js";
import { useShell } from "../shell.js";

const EVERY_MS = 3_000;

/**
 * The cluster's revision and alarms. A failed poll keeps the last answer and shows no error: the
 * view's own calls fail for the same reason, and report it.
 */
export function useSummary(): SummaryAnswer | undefined {
  const { gateway, clock, place } = useShell();
  const ask = useCallback(
    (signal: AbortSignal) =>
      gateway.host<SummaryAnswer>("summary", { signal, isPolling: true, neverPrompts: true }),
    // Ask again on leaving the Cluster view, where alarms are disarmed.
    [gateway, place.value.page === "cluster"],
  );
  const last = useRef<SummaryAnswer | undefined>(undefined);
  last.current = usePolledAnswer(ask, { clock, everyMs: EVERY_MS }).value.value ?? last.current;
  return last.current;
}
