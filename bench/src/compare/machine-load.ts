import { readFileSync } from "node:fs";
import { nodeClock } from "@kvorum/base/node";
import { TICKS_PER_SECOND } from "./process-usage.js";

/**
 * Begins to watch the whole machine's CPU time.
 * @returns a function that takes the CPU seconds which servers and generator have used since, and
 *   gives the mean number of cores that anything else kept busy; undefined except on Linux
 */
export function watchOtherLoad(): (ownCpuSeconds: number) => number | undefined {
  const [startMs, before] = [nodeClock.nowMs(), busySeconds()];
  return (ownCpuSeconds) => {
    const others = busySeconds() - before - ownCpuSeconds;
    if (Number.isNaN(others)) return undefined;
    return Math.max(0, others) / ((nodeClock.nowMs() - startMs) / 1000);
  };
}

/** User, nice, system and steal time of proc(5). Interrupts are left out: most are the bench's. */
function busySeconds(): number {
  if (process.platform !== "linux") return Number.NaN;
  const [line = ""] = readFileSync("/proc/stat", "utf8").split("\n", 1);
  const ticks = line.split(/\s+/).map(Number);
  return [1, 2, 3, 8].reduce((sum, field) => sum + (ticks[field] ?? 0), 0) / TICKS_PER_SECOND;
}
