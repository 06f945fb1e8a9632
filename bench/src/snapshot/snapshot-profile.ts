import { mvccpb } from "@kvorum/api";
import type { BoltFile } from "@kvorum/backends/boltfile";
import { bytesToLatin1 } from "@kvorum/base";
import { revisionKeyMain, TOMBSTONE_KEY_BYTES } from "@kvorum/mvcc";
import { checkHash, unusable, withSnapshot } from "./snapshot-file.ts";

/** What a load needs to know of a snapshot. None of its keys and values may reach a report. */
export interface SnapshotProfile {
  /** The keys that exist, in byte order; one character a byte. */
  readonly keys: readonly string[];
  /** The length of each one's value. */
  readonly valueBytes: readonly number[];
  /** Revisions of those keys, each key about as often as it changes. Repeats share their object. */
  readonly writes: readonly Write[];
  /** Some current values from all over the store, hot or not. */
  readonly stored: readonly Write[];
  /**
   * What told how often keys change: past revisions, or where those were compacted, their versions.
   */
  readonly weighedBy: "history" | "versions";
  /** The size of all records, past revisions included. */
  readonly recordBytes: number;
}

export interface Write {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

interface KeyFacts {
  /** Its revisions in the snapshot since it was last created. */
  readonly records: number;
  readonly version: number;
  readonly createRevision: number;
  readonly valueBytes: number;
}

/** Fewer changes than this in the past revisions say too little about which keys are hot. */
const PAST_CHANGES_MIN = 1_000;
/** The sample of writes is held in memory. */
const SAMPLE = { writes: 200_000, bytes: 64 * 2 ** 20, stored: 500 };

/**
 * Checks a snapshot and reads it twice. Memory grows with its keys, but not with their values.
 * @throws BenchError "USAGE"
 */
export function profileSnapshot(path: string): Promise<SnapshotProfile> {
  return withSnapshot(path, async (bolt, file) => {
    await checkHash(file);
    const live = new Map<string, KeyFacts>();
    let recordBytes = 0;
    await visitRecords({ bolt, path }, (name, record, { isTombstone }) => {
      const { key, value, version, createRevision } = record;
      recordBytes += key.length + value.length;
      const records = (live.get(name)?.records ?? 0) + 1;
      if (isTombstone) live.delete(name);
      else live.set(name, { records, version, createRevision, valueBytes: value.length });
    });
    if (live.size === 0) throw unusable(path, "it holds no keys");
    let changes = 0;
    for (const { records } of live.values()) changes += records - 1;
    const weighedBy = changes >= PAST_CHANGES_MIN ? "history" : "versions";
    const weightOf = ({ records, version }: KeyFacts): number =>
      weighedBy === "history" ? records - 1 : Math.max(1, version);
    const samples = await sample({ bolt, path }, live, weightOf);
    const keys = [...live.keys()].sort();
    const valueBytes = keys.map((key) => live.get(key)!.valueBytes);
    return { keys, valueBytes, ...samples, weighedBy, recordBytes };
  });
}

interface Source {
  readonly bolt: BoltFile;
  readonly path: string;
}

/** Systematic sampling: a key's weight is spread over its revisions, and each `step` of it is drawn. */
async function sample(
  source: Source,
  live: ReadonlyMap<string, KeyFacts>,
  weightOf: (facts: KeyFacts) => number,
): Promise<Pick<SnapshotProfile, "writes" | "stored">> {
  let [weight, weightedBytes] = [0, 0];
  for (const [name, facts] of live) {
    weight += weightOf(facts);
    weightedBytes += weightOf(facts) * (name.length + facts.valueBytes);
  }
  const step = Math.max(weight / SAMPLE.writes, weightedBytes / SAMPLE.bytes);
  const writes: Write[] = [];
  const stored: Write[] = [];
  const storedEvery = Math.ceil(live.size / SAMPLE.stored);
  let [due, seen] = [step / 2, 0];
  await visitRecords(source, (name, { key, value, version, createRevision }) => {
    const facts = live.get(name);
    // Skips tombstones, and the earlier generations of a key that was deleted and created again.
    if (facts?.createRevision !== createRevision) return;
    due += weightOf(facts) / facts.records;
    const isStored = version === facts.version && seen++ % storedEvery === 0;
    if (due < step && !isStored) return;
    // Copies, since the record is a slice of a read of some megabytes.
    const write = { key: Buffer.from(key), value: Buffer.from(value) };
    if (isStored) stored.push(write);
    for (; due >= step; due -= step) writes.push(write);
  });
  return { writes, stored };
}

interface Place {
  readonly revision: number;
  readonly isTombstone: boolean;
}

/** Calls back for every revision, oldest first. @throws BenchError "USAGE" */
export async function visitRecords(
  { bolt, path }: Source,
  onRecord: (name: string, record: mvccpb.KeyValue, place: Place) => void,
): Promise<void> {
  for await (const { keys, values } of bolt.scan("key")) {
    for (const [i, bytes] of values.entries()) {
      let record: mvccpb.KeyValue;
      try {
        record = mvccpb.KeyValue.decode(bytes);
      } catch (cause) {
        throw unusable(path, "one of its records is corrupt", cause);
      }
      // A restore with --bump-revision leaves a record without a key.
      if (record.key.length === 0) continue;
      const isTombstone = keys[i]!.length === TOMBSTONE_KEY_BYTES;
      const revision = revisionKeyMain(keys[i]!);
      onRecord(bytesToLatin1(record.key), record, { revision, isTombstone });
    }
  }
}
