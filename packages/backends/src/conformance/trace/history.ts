import type { Commits, Step } from "../crash/round.js";

/** A commit that replaces the records of the one before it, so that the store stays small. */
export function replacing(kilobytes: number): Commits {
  const puts = Math.min(kilobytes * 2, 200);
  return { puts, valueBytes: (kilobytes * 1_000) / puts, deletes: true, setsIndex: true };
}

export function repeated(count: number, ...steps: Step[]): Step[] {
  return Array.from({ length: count }, () => steps).flat();
}

/** Records that stay, so that every file of the store has some. */
export const KEPT: Commits = { puts: 20, valueBytes: 500, setsIndex: true };

/**
 * A store's life, with commits one at a time. Its 42 MB between two opens make an engine rotate and
 * merge its files by itself: LevelDB does so after 4 MiB, and Kvorum's RocksDB after 32 MiB.
 */
export const HISTORY: readonly Step[] = [
  ...repeated(2, KEPT, replacing(1), replacing(1)),
  "defragment",
  ...repeated(4, KEPT, KEPT, ...repeated(4, replacing(30))),
  ...repeated(4, KEPT, KEPT, ...repeated(4, replacing(200))),
  ...repeated(6, KEPT, KEPT, ...repeated(8, replacing(800))),
  "reopen",
  KEPT,
  replacing(1),
  "defragment",
  KEPT,
  "close",
];

/** The same with 13 MB, for checks that repeat it for each call that they make fail. */
export const SHORT_HISTORY: readonly Step[] = [
  ...repeated(12, KEPT),
  "defragment",
  KEPT,
  ...repeated(4, KEPT, ...repeated(4, replacing(800))),
  "reopen",
  ...repeated(2, KEPT),
];

/** How long a writer goes on after a failed call, if the engine lets it. */
export const STEPS_AFTER_ERROR = 3;
