import type { BoltFile } from "@kvorum/backends/boltfile";
import { bytesToLatin1 } from "@kvorum/base";
import { revisionKeyMain } from "@kvorum/mvcc";
import { checkHash, withSnapshot } from "../snapshot/snapshot-file.ts";
import { visitRecords } from "../snapshot/snapshot-profile.ts";

/** A key as one revision left it. */
export interface KeyState {
  /** Undefined if the key is deleted. */
  readonly value: Buffer | undefined;
  readonly version: number;
  readonly lease: bigint;
  readonly revision: number;
}

export interface Change extends KeyState {
  /** The key, with one character for each byte. */
  readonly name: string;
}

/** The newest writes of a snapshot. None of its keys and values may reach a report. */
export interface ChangeLog {
  /** One transaction each, oldest first. Empty if the change log has no put. */
  readonly steps: readonly (readonly Change[])[];
  /** The keys that are older than the steps, as a restored store has them. */
  readonly olderKeys: ReadonlyMap<string, KeyState>;
  /** All revisions above the compacted one, of which the steps may be only the newest. */
  readonly revisions: number;
  /** Deletions that are left out, because neither the store nor the steps hold their keys. */
  readonly skippedDeletions: number;
  /** The changes of the steps and the skipped deletions, and how many revisions have a deletion. */
  readonly mix: Readonly<Record<"puts" | "deletions" | "deletingRevisions", number>>;
  /** The steps divided by the longest chain of steps that must wait for one another. */
  readonly parallelism: number;
  readonly meanStepBytes: number;
  readonly stepBytesMax: number;
  /** The number and the size of all the snapshot's records. */
  readonly records: number;
  readonly storeBytes: number;
}

/** A key that the change log creates is new in each pass: it gets this suffix, and the pass. */
export const PASS_SUFFIX = "~pass";

/** What a transaction may hold: etcd's `--max-txn-ops`, and less than its `--max-request-bytes`. */
const STEP_MAX = { changes: 128, bytes: 2 ** 20 };
/** What is held in memory, with this many bytes counted for each change beside its key and value. */
const HELD_MAX = { steps: 20_000, bytes: 64 * 2 ** 20, bytesPerChange: 200 };

/** Checks a snapshot and reads it once. @throws BenchError "USAGE" */
export function readChangeLog(path: string): Promise<ChangeLog> {
  return withSnapshot(path, async (bolt, file) => {
    await checkHash(file);
    const compacted = await compactRevisionOf(bolt);
    const steps: Change[][] = [];
    const totals = { revisions: 0, records: 0, storeBytes: 0 };
    let [heldBytes, lastStepBytes] = [0, 0];
    await visitRecords({ bolt, path }, (name, record, { isTombstone, revision }) => {
      const bytes = name.length + record.value.length;
      totals.records++;
      totals.storeBytes += bytes;
      if (revision <= compacted) return;
      const last = steps.at(-1) ?? [];
      const isNewRevision = last[0]?.revision !== revision;
      if (isNewRevision) totals.revisions++;
      const isFull = last.length === STEP_MAX.changes || lastStepBytes + bytes > STEP_MAX.bytes;
      if (isNewRevision || isFull || last.some((change) => change.name === name)) {
        steps.push([]);
        lastStepBytes = 0;
      }
      // A copy, since the record is a slice of a read of some megabytes.
      const value = isTombstone ? undefined : Buffer.from(record.value);
      steps.at(-1)!.push({ name, value, revision, version: record.version, lease: record.lease });
      lastStepBytes += bytes;
      heldBytes += bytes + HELD_MAX.bytesPerChange;
      while (steps.length > HELD_MAX.steps || (heldBytes > HELD_MAX.bytes && steps.length > 1)) {
        const oldest = steps.shift()!;
        heldBytes -= bytesOf(oldest) + oldest.length * HELD_MAX.bytesPerChange;
      }
    });
    return { ...totals, ...repeatable(steps) };
  });
}

/** The size of the keys and values. */
export function bytesOf(changes: readonly Change[]): number {
  return changes.reduce((sum, { name, value }) => sum + name.length + (value?.length ?? 0), 0);
}

/** A compaction that was scheduled may have removed any of the revisions below it. */
async function compactRevisionOf(bolt: BoltFile): Promise<number> {
  for await (const { keys, values } of bolt.scan("meta")) {
    const value = values[keys.findIndex((key) => bytesToLatin1(key) === "scheduledCompactRev")];
    if (value !== undefined) return revisionKeyMain(value);
  }
  return 0;
}

/** Makes steps that can follow the snapshot, and then themselves again and again. */
function repeatable(all: readonly Change[][]) {
  const [first, last] = [new Map<string, Change>(), new Map<string, Change>()];
  for (const change of all.flat()) {
    if (!first.has(change.name)) first.set(change.name, change);
    last.set(change.name, change);
  }
  const olderKeys = new Map([...last].filter(([name]) => first.get(name)!.version !== 1));
  const findsNoKey = (change: Change): boolean =>
    change === first.get(change.name) && !change.value && !last.get(change.name)!.value;
  const steps = all
    .map((step) => step.filter((change) => !findsNoKey(change)))
    .filter((step) => step.length > 0);
  const chains = new Map<string, number>();
  let longestChain = 1;
  for (const step of steps) {
    const chain = 1 + Math.max(...step.map(({ name }) => chains.get(name) ?? 0));
    for (const { name } of step) chains.set(name, chain);
    longestChain = Math.max(longestChain, chain);
  }
  const deletions = all.flat().filter(({ value }) => value === undefined);
  return {
    steps,
    olderKeys,
    mix: {
      puts: all.flat().length - deletions.length,
      deletions: deletions.length,
      deletingRevisions: new Set(deletions.map(({ revision }) => revision)).size,
    },
    skippedDeletions: all.flat().length - steps.flat().length,
    parallelism: steps.length / longestChain,
    meanStepBytes: bytesOf(steps.flat()) / steps.length,
    stepBytesMax: Math.max(0, ...steps.map(bytesOf)),
  };
}
