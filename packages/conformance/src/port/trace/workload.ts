import type { Commits, Step } from "../crash/round.ts";

/** A commit of this size that also deletes the newest earlier records, so the store stays small. */
export function replacing(kilobytes: number): Commits {
  const puts = Math.min(kilobytes * 2, 200);
  return { puts, valueBytes: (kilobytes * 1_000) / puts, deletes: true, setsIndex: true };
}

export function repeated(count: number, ...steps: Step[]): Step[] {
  return Array.from({ length: count }, () => steps).flat();
}

/** A small commit that deletes nothing. It gives every file of the store some live records. */
export const KEPT: Commits = { puts: 20, valueBytes: 500, setsIndex: true };

/**
 * The workload of the traced checks. Its commits run one at a time. It writes 42 MB between two
 * opens, so that an engine rotates and merges its files by itself: LevelDB does so after 4 MiB, and
 * Kvorum's RocksDB after 32 MiB.
 */
export const WORKLOAD: readonly Step[] = [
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

/** A workload of 13 MB, for the checks that run it again for each call that they make fail. */
export const SHORT_WORKLOAD: readonly Step[] = [
  ...repeated(12, KEPT),
  "defragment",
  KEPT,
  ...repeated(4, KEPT, ...repeated(4, replacing(800))),
  "reopen",
  ...repeated(2, KEPT),
];

/** How many more steps the writer takes after a failed call, if the engine lets it continue. */
export const STEPS_AFTER_ERROR = 3;
