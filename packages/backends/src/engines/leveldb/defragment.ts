import type { DefragmentProgress } from "../../port/port.ts";
import type { Defragmentation } from "../../shared/lifecycle/defragmentation.ts";
import { STEP_FREE_SPACE_FACTOR, UNUSED_SHARE_MAX } from "../../shared/limits.ts";
import { checkFreeSpace } from "../../shared/os/check-free-space.ts";
import type { Backlog } from "./format/backlog.ts";
import type { StoredRange } from "./format/record-cursor.ts";
import type { LiveFiles } from "./format/version-edit.ts";
import { FIRST_KEY, LAST_KEY } from "./key-codec.ts";
import {
  LEVELDB_BACKLOG_POLL_MS,
  LEVELDB_BACKLOG_WAIT_MS,
  LEVELDB_DEFRAGMENT_PART_BYTES,
  LEVELDB_DEFRAGMENT_SLEEP_RATIO,
  LEVELDB_QUICK_LOOK,
  LEVELDB_RECLAIM_PART_BYTES,
  LEVELDB_URGENT_RECLAIM,
} from "./limits.ts";
import type { LeveldbStore } from "./open-store.ts";

export interface DefragmentHost {
  readonly store: LeveldbStore;
  readonly directory: string;
  /** The store's size when the work began. */
  readonly totalBytes: number;
  /** By how much it has grown since. */
  grownBytes(): number;
  readonly steps: Defragmentation;
  /** Has each later commit change `LAST_KEY`, too, or no more. */
  spanCommits(isOn: boolean): Promise<void>;
  /** Commits no change. It fails as any commit does after a compaction that has failed. */
  commitNothing(): Promise<void>;
  /** The bounds of parts of about so many bytes, as `boundsOfParts` has them. */
  cutTables(partBytes: number): Promise<readonly Buffer[]>;
  backlog(): Promise<Backlog>;
  /** See `unusedShare` in `unused-share.ts`. */
  unusedShare(part: Part): Promise<number>;
}

type Part = StoredRange;

interface Sampled extends Part {
  /** The fraction of its bytes that deleted records take. */
  readonly unused: number;
}

/**
 * Compacts the store part by part on LevelDB's own threads, with pauses, which drops deleted and
 * overwritten records. Reads and commits continue.
 *
 * LevelDB 1.20 crashes if a manual compaction takes tables with a gap between them while a new
 * table is flushed whose keys fall in that gap. It puts the new table in the level where the
 * compaction's output spans the gap. So during a defragmentation each commit also changes the last
 * of all keys, and a new table never fits into a gap. (Changing the first key as well would make
 * each new table overlap the whole store, and LevelDB would merge them all with all of level 1.)
 */
export async function defragment(
  host: DefragmentHost,
  onProgress: (progress: DefragmentProgress) => void,
  maySkipPauses = (): boolean => false,
): Promise<void> {
  const { totalBytes } = host;
  await spanned(host, {
    partBytes: LEVELDB_DEFRAGMENT_PART_BYTES,
    maySkipPauses,
    parts: async () => partsOf(await host.cutTables(LEVELDB_DEFRAGMENT_PART_BYTES)),
    async isDue(_part, share) {
      await backlogDone(host, { shortMs: 0, isWanted: () => true });
      onProgress({ doneBytes: Math.floor(totalBytes * share), totalBytes });
      return true;
    },
    finish: () => host.commitNothing(),
  });
  onProgress({ doneBytes: totalBytes, totalBytes });
}

/**
 * Reclaims the space of deleted records by compacting the parts that are largely unused. LevelDB
 * compacts a level only when it has grown, and deletions hardly grow one. Left alone, it keeps an
 * updated store at twice the size of its data. Commits stall when LevelDB is behind, and manual
 * compactions take priority; so the parts are small, and LevelDB's own work runs before each.
 *
 * Heavy writes can outrun that. So a mostly unused store is compacted without sleeping, and in
 * larger parts, since deleted records are only read. A non-urgent pass ends when the store has
 * grown a lot, so that the next pass can reassess.
 * @param isWanted returning false skips the parts that have not begun
 */
export async function reclaim(host: DefragmentHost, isWanted = (): boolean => true): Promise<void> {
  const isWorthwhile = async (part: Part): Promise<boolean> =>
    (await host.unusedShare(part)) >= UNUSED_SHARE_MAX;
  const sampled = await sampleParts(host);
  const worthwhile = sampled.filter(({ unused }) => unused >= UNUSED_SHARE_MAX);
  if (worthwhile.length === 0) return;
  const share = sampled.reduce((sum, { unused }) => sum + unused, 0) / sampled.length;
  const skipsPauses =
    share >= LEVELDB_URGENT_RECLAIM.share &&
    share * host.totalBytes >= LEVELDB_URGENT_RECLAIM.bytes;
  const grownBytesMax = Math.max(
    LEVELDB_URGENT_RECLAIM.bytes,
    LEVELDB_URGENT_RECLAIM.share * host.totalBytes,
  );
  const goesOn = (): boolean => isWanted() && (skipsPauses || host.grownBytes() < grownBytesMax);
  await spanned(host, {
    partBytes: LEVELDB_RECLAIM_PART_BYTES,
    maySkipPauses: () => skipsPauses,
    parts: async () => (skipsPauses ? joined(worthwhile) : worthwhile),
    async isDue(part) {
      await backlogDone(host, {
        shortMs: skipsPauses ? 0 : LEVELDB_BACKLOG_WAIT_MS,
        isWanted: goesOn,
      });
      // LevelDB takes whole tables, so a part's compaction often does that of the next ten.
      return goesOn() && isWorthwhile(part);
    },
  });
}

async function sampleParts(host: DefragmentHost): Promise<Sampled[]> {
  const parts = partsOf(await host.cutTables(LEVELDB_RECLAIM_PART_BYTES));
  const sample = async (part: Part): Promise<Sampled> => ({
    ...part,
    unused: await host.unusedShare(part),
  });
  const sampled: Sampled[] = [];
  while (sampled.length < parts.length) {
    host.steps.check();
    const isLate = host.grownBytes() >= LEVELDB_QUICK_LOOK.grownShare * host.totalBytes;
    const count = isLate ? LEVELDB_QUICK_LOOK.parts : 1;
    const some = parts.slice(sampled.length, sampled.length + count);
    sampled.push(...(await Promise.all(some.map(sample))));
  }
  return sampled;
}

/** Merges adjacent parts, as long as they have little more to rewrite than a single part. */
function joined(parts: readonly Sampled[]): Part[] {
  const runs: { readonly gte: Buffer; lt: Buffer; work: number }[] = [];
  for (const { gte, lt, unused } of parts) {
    const work = Math.max(1 - unused, 1 / LEVELDB_URGENT_RECLAIM.partsMax);
    const last = runs.at(-1);
    if (last?.lt.equals(gte) && last.work < 1) {
      last.lt = lt;
      last.work += work;
    } else runs.push({ gte, lt, work });
  }
  return runs;
}

/**
 * Waits for LevelDB's backlog. A short one gets only `shortMs`, since a store under full load
 * always has one. A long one must finish, or it would start over: LevelDB continues after the keys
 * that it compacted last, even in a manual compaction.
 */
async function backlogDone(
  host: DefragmentHost,
  { shortMs, isWanted }: { readonly shortMs: number; readonly isWanted: () => boolean },
): Promise<void> {
  const { steps } = host;
  for (let waitedMs = 0; isWanted(); waitedMs += LEVELDB_BACKLOG_POLL_MS) {
    const backlog = await host.backlog();
    if (backlog === "none" || (backlog === "short" && waitedMs >= shortMs)) return;
    await steps.rest(LEVELDB_BACKLOG_POLL_MS);
    steps.check();
  }
}

interface PartsWork {
  readonly partBytes: number;
  /** Whether to skip the sleep after a part. */
  maySkipPauses(): boolean;
  /** Asked for once commits are spanned, and memory is in tables. */
  parts(): Promise<readonly Part[]>;
  /** Asked right before each part. @param share the fraction of parts done */
  isDue(part: Part, share: number): Promise<boolean>;
  /** Behind the last part, while commits are still spanned: so even an empty one is written. */
  finish?(): Promise<void>;
}

async function spanned(host: DefragmentHost, work: PartsWork): Promise<void> {
  const { store, steps } = host;
  // LevelDB reports no compaction errors, and fails every commit after one. An open view keeps
  // replaced tables, so free space is checked repeatedly.
  const neededBytes = Math.min(host.totalBytes, STEP_FREE_SPACE_FACTOR * work.partBytes);
  await checkFreeSpace(host.directory, neededBytes);
  await host.spanCommits(true);
  try {
    // Flush the memtable now. A compaction flushes it too, but only after deciding how many levels
    // to go down.
    await store.compactRange(FIRST_KEY, FIRST_KEY);
    const parts = await work.parts();
    for (const [i, { gte, lt }] of parts.entries()) {
      steps.check();
      if (!(await work.isDue({ gte, lt }, i / parts.length))) continue;
      await checkFreeSpace(host.directory, neededBytes);
      const startMs = performance.now();
      await store.compactRange(gte, lt);
      const tookMs = performance.now() - startMs;
      const ratio = work.maySkipPauses() ? 0 : LEVELDB_DEFRAGMENT_SLEEP_RATIO;
      if (i + 1 < parts.length) await steps.pace(tookMs, ratio);
    }
    await work.finish?.();
  } finally {
    await host.spanCommits(false);
  }
}

function partsOf(bounds: readonly Buffer[]): Part[] {
  return bounds.slice(1).map((lt, i) => ({ gte: bounds[i]!, lt }));
}

/**
 * Where the parts begin and end: at first keys of tables, so that each part has about the same
 * bytes. As few as serve, because LevelDB first writes what it has in memory to a table, for each
 * of them, with two syncs.
 */
export function boundsOfParts(live: LiveFiles, partBytes: number): Buffer[] {
  const tables = [...live.tables.values()];
  tables.sort((a, b) => a.smallest.compare(b.smallest));
  const bounds: Buffer[] = [FIRST_KEY];
  let bytes = 0;
  for (const { smallest, sizeBytes } of tables) {
    if (bytes >= partBytes && !smallest.equals(bounds.at(-1)!)) {
      bounds.push(smallest);
      bytes = 0;
    }
    bytes += sizeBytes;
  }
  bounds.push(LAST_KEY);
  return bounds;
}
