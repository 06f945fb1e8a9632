import { useCallback, useEffect } from "preact/hooks";
import type { SummaryResponse } from "../host-api.js";
import type { Result } from "../parts/question.js";
import { usePolledResponse } from "../parts/use-response.js";
import { useShell } from "../shell.js";

const EVERY_MS = 3_000;

/** The cluster's revision and alarms. The result's age tells every view if the cluster responds. */
export function useSummary(): Result<SummaryResponse> {
  const { gateway, place } = useShell();
  const ask = useCallback(
    (signal: AbortSignal) =>
      gateway.host<SummaryResponse>("summary", { signal, isPolling: true, neverPrompts: true }),
    [gateway],
  );
  const [result, askAgain] = usePolledResponse(ask, { everyMs: EVERY_MS });
  const isAtCluster = place.value.screen === "cluster";
  // Ask again on leaving the Cluster screen, where alarms are disarmed.
  useEffect(() => (isAtCluster ? () => void askAgain() : undefined), [isAtCluster, askAgain]);
  return result.value;
}
