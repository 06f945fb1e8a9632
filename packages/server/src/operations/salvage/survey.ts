import { BUCKETS, type Bucket, type Remains, type Remnant, type ScanBatch } from "@kvorum/backends";
import { CONSISTENT_INDEX_KEY, StoreDigest } from "@kvorum/backends/digest";
import { bytesToLatin1, latin1ToBytes } from "@kvorum/base";
import { decodeMetaRevision, FINISHED_COMPACT_KEY, SCHEDULED_COMPACT_KEY } from "@kvorum/mvcc";
import { decodeHistory, type History, readStoredHistory } from "../../data-dir/history/history.ts";
import {
  type Get,
  type Position,
  readHistoryBytes,
  readPosition,
} from "../../data-dir/stores/position.ts";

/**
 * A store that may be corrupt. Its small buckets, which are all but "key", are held in memory as
 * far as they are readable.
 */
export interface Survey {
  /** The store's path, for messages. */
  readonly name: string;
  readonly buckets: ReadonlyMap<Bucket, SmallBucket>;
  /** The last applied entry; undefined if the records that hold it are lost. */
  readonly position: Position | undefined;
  readonly history: History | undefined;
  /** Undefined in a snapshot, in a store of Kvorum 0.2.0, and if its record is lost. */
  readonly digest: StoreDigest | undefined;
  /**
   * Whether the store has the record with its applied index, which also holds the digest. Without
   * it, nothing can prove that the store is complete.
   */
  readonly hasIndex: boolean;
  /** The revision of the last compaction that was begun; 0 if there was none. */
  readonly compactRevision: number;
  /** Set for a source whose history, and so its position, is neither proven nor refuted. */
  readonly isUnproven?: true;
  revisions(): ReturnType<Remains["read"]>;
}

/** Maps keys to values. A key is text, with one character for each byte. */
export type Records = Map<string, Uint8Array>;

export interface SmallBucket {
  readonly records: Records;
  /** The keys of the records whose checksum is wrong. */
  readonly damaged: ReadonlySet<string>;
  readonly hasDamage: boolean;
}

export async function surveyStore(name: string, read: Remains["read"]): Promise<Survey> {
  const buckets = new Map<Bucket, SmallBucket>();
  for (const bucket of BUCKETS) {
    if (bucket !== "key") buckets.set(bucket, await readSmallBucket(read(bucket)));
  }
  const get: Get = (bucket, key) => buckets.get(bucket)!.records.get(bytesToLatin1(key));
  const index = get("meta", CONSISTENT_INDEX_KEY);
  const recorded = readHistoryBytes(get);
  // The history also records the position, so it is the fallback if the index's record is lost.
  const history = index ? readStoredHistory(get) : recorded && decodeHistory(recorded);
  const epoch = history?.epochs.at(-1);
  const compactions = [SCHEDULED_COMPACT_KEY, FINISHED_COMPACT_KEY].map((key) =>
    decodeMetaRevision(get("meta", key)),
  );
  return {
    name,
    buckets,
    position: index ? readPosition(get) : epoch && { index: epoch.last, term: epoch.term },
    history,
    digest: StoreDigest.decode(index),
    hasIndex: index !== undefined,
    compactRevision: Math.max(0, ...compactions),
    revisions: () => read("key"),
  };
}

/** The records of a scan of an intact store. */
export async function* recordsIn(batches: AsyncIterable<ScanBatch>) {
  for await (const { keys, values } of batches) {
    for (const [i, key] of keys.entries())
      yield { kind: "record", key, value: values[i]! } as const;
  }
}

/** The records in key order. */
export function* remnantsOf(records: Records): Iterable<Remnant> {
  for (const key of [...records.keys()].sort()) {
    yield { kind: "record", key: latin1ToBytes(key), value: records.get(key)! };
  }
}

async function readSmallBucket(remnants: ReturnType<Remains["read"]>): Promise<SmallBucket> {
  const records: Records = new Map();
  const damaged = new Set<string>();
  let hasDamage = false;
  for await (const remnant of remnants) {
    if (remnant.kind === "record") records.set(bytesToLatin1(remnant.key), remnant.value);
    else hasDamage = true;
    if (remnant.kind === "damaged") damaged.add(bytesToLatin1(remnant.key));
  }
  return { records, damaged, hasDamage };
}
