import type { Clock, CpuUse, Timer } from "../clock.ts";
import { cgroupsOf, type ReadText } from "./cgroups.ts";

/**
 * The longest delay that Node's timers support, 24.8 days; a longer one becomes 1 ms. The clock's
 * own delays have no limit: this is for libraries that take a duration and set their own timer.
 */
export const TIMER_MS_MAX = 2 ** 31 - 1;

/** Taken at import: fake timers would drop a pending turn, and the member would stall for good. */
const { setImmediate } = globalThis;

/** The machine's clock. */
export const nodeClock: Clock = {
  wallMs: () => Date.now(),
  nowMs: () => performance.now(),
  after(delayMs, callback) {
    if (delayMs > TIMER_MS_MAX) return afterLong(delayMs, callback);
    // Node warns of a negative delay, as of a deadline that has just passed.
    const timer = setTimeout(callback, Math.max(0, delayMs));
    return { clear: () => clearTimeout(timer) };
  },
  every(periodMs, callback) {
    if (periodMs > TIMER_MS_MAX) return everyLong(periodMs, callback);
    const timer = setInterval(callback, periodMs);
    timer.unref();
    return { clear: () => clearInterval(timer) };
  },
  soon: (callback) => {
    setImmediate(callback);
  },
  cpuUse,
};

/** A limit may change while the process runs, as when Kubernetes resizes a pod. */
const LIMIT_VALID_MS = 10_000;

let limit: { readonly coresMax: number; readonly untilMs: number } | undefined;

function cpuUse(): CpuUse | undefined {
  const nowMs = performance.now();
  if (limit === undefined || nowMs > limit.untilMs) {
    limit = { coresMax: readCpuLimit(), untilMs: nowMs + LIMIT_VALID_MS };
  }
  if (!Number.isFinite(limit.coresMax)) return undefined;
  const { user, system } = process.cpuUsage();
  return { usedMs: (user + system) / 1000, coresMax: limit.coresMax };
}

/** @param onSet is given each of the timers that make up the delay, one after the other */
function afterLong(
  delayMs: number,
  callback: () => void,
  onSet?: (timer: NodeJS.Timeout) => void,
): Timer {
  let timer: NodeJS.Timeout;
  const wait = (leftMs: number) => {
    const isLast = leftMs <= TIMER_MS_MAX;
    timer = isLast
      ? setTimeout(callback, leftMs)
      : setTimeout(() => wait(leftMs - TIMER_MS_MAX), TIMER_MS_MAX);
    onSet?.(timer);
  };
  wait(delayMs);
  return { clear: () => clearTimeout(timer) };
}

function everyLong(periodMs: number, callback: () => void): Timer {
  let timer: Timer;
  const wait = () => {
    const next = () => {
      // First, so that the callback can clear it.
      wait();
      callback();
    };
    timer = afterLong(periodMs, next, (each) => void each.unref());
  };
  wait();
  return { clear: () => timer.clear() };
}

/**
 * The lowest CPU quota of the process's cgroup and its ancestors, in cores: 0.5 for Kubernetes'
 * `500m`, infinite without a limit. Node's `availableParallelism` knows no fractions.
 * Source: Linux's sched-bwc.rst and cgroup-v2.rst.
 */
export function readCpuLimit(readText?: ReadText): number {
  const limits = cgroupsOf("cpu", readText).map(({ version, read }) => {
    const [quotaUs, periodUs] =
      version === 2
        ? read("cpu.max").split(" ")
        : [read("cpu.cfs_quota_us"), read("cpu.cfs_period_us")];
    return Number(quotaUs) / Number(periodUs);
  });
  // No limit is "max" or -1.
  return Math.min(...limits.filter((cores) => cores > 0));
}
