import { nodeClock } from "@kvorum/base/node";
import { Pace } from "../load/pace.ts";

/** Work that must wait for the earlier work on each of its keys. */
export interface Task {
  readonly keys: readonly object[];
  run(): Promise<void>;
}

interface Admitted extends Task {
  waitsFor: number;
  readonly followers: Admitted[];
}

/** Tasks under way at most: about what a few busy API servers have. */
export const IN_FLIGHT_MAX = 64;
/** How far later tasks may pass one that waits. */
const ADMITTED_MAX = 1_000;

/**
 * Runs `count` tasks. Each waits for the previous one on any of its keys, and later ones pass it.
 * @param next makes the next task; with a rate it is told when that should have begun
 */
export function runInKeyOrder(
  next: (dueMs: number | undefined) => Task,
  { count, ratePerSecond }: { readonly count: number; readonly ratePerSecond?: number | undefined },
): Promise<void> {
  const startMs = nodeClock.nowMs();
  const pace = ratePerSecond ? new Pace({ startMs, ratePerSecond, quantumMs: 1 }) : undefined;
  const newest = new Map<object, Admitted>();
  const ready: Admitted[] = [];
  let [admitted, started, ended] = [0, 0, 0];
  const admit = (): void => {
    const { keys, run } = next(pace?.take());
    const task: Admitted = { keys, run, waitsFor: 0, followers: [] };
    for (const key of task.keys) {
      if (newest.get(key)?.followers.push(task)) task.waitsFor++;
      newest.set(key, task);
    }
    if (task.waitsFor === 0) ready.push(task);
    admitted++;
  };
  return new Promise((resolve, reject) => {
    const end = (task: Admitted): void => {
      for (const key of task.keys) if (newest.get(key) === task) newest.delete(key);
      // A task that has waited goes first, or its chain would be left over at the end.
      for (const follower of task.followers) if (--follower.waitsFor === 0) ready.unshift(follower);
      ended++;
      advance();
    };
    const advance = (): void => {
      const isDue = (): boolean => pace === undefined || pace.due(nodeClock.nowMs()) > 0;
      while (admitted < count && admitted - ended < ADMITTED_MAX && isDue()) admit();
      for (; ready.length > 0 && started - ended < IN_FLIGHT_MAX; started++) {
        const task = ready.shift()!;
        task.run().then(() => end(task), reject);
      }
      if (ended === count) resolve();
    };
    const tick = (): void => {
      advance();
      if (pace !== undefined && admitted < count) nodeClock.after(1, tick);
    };
    tick();
  });
}
