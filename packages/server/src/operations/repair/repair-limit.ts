import { repairLimits } from "./limits.ts";
import { type PastRepair, pastRepairsPath } from "./past-repairs.ts";

/**
 * Returns why the member must not repair its store again at startup; undefined if it may. A repair
 * that is dated far in the future was recorded with a wrong clock, and does not count.
 */
export function findRepairLoop(
  repairs: readonly PastRepair[],
  { nowMs, memberDirectory }: { readonly nowMs: number; readonly memberDirectory: string },
): string | undefined {
  const recent = repairs.filter(({ timeMs }) => Math.abs(nowMs - timeMs) < repairLimits.windowMs);
  if (recent.length < repairLimits.repairsMax) return undefined;
  return (
    `it was repaired ${recent.length} times within a day, so its disk or its engine keeps failing. ` +
    `Replace that, then delete ${pastRepairsPath({ memberDirectory })} and start again`
  );
}
