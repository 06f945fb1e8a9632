import { crc32 } from "node:zlib";
import { mvccpb } from "@kvorum/api";
import type { ScanBatch } from "@kvorum/backends";
import type { BoltFile } from "@kvorum/backends/boltfile";
import { bytesToLatin1, createPrng } from "@kvorum/base";
import { encodeRevisionKey, revisionKeyMain } from "@kvorum/mvcc";
import { withSnapshot } from "./snapshot-file.ts";
import { visitRecords } from "./snapshot-profile.ts";
import { ownBytesOf, substitution, varied } from "./vary-values.ts";

/** A key that exists at a snapshot's last revision. */
export interface LiveKey {
  readonly revision: number;
  readonly valueBytes: number;
  /** The CRC-32 of its value. */
  readonly checksum: number;
  copies: number;
}

/** The keys of a store that is restored from a snapshot, and how often each is copied. */
export interface Growth {
  /** By name, with one character for each byte. */
  readonly keys: ReadonlyMap<string, LiveKey>;
  /** The number of all copies, and the size of their keys and values. */
  readonly copies: number;
  readonly copiedBytes: number;
}

/**
 * A copy's key is its original's with this suffix, so it stays under the same prefix. The suffix has
 * the copy's number and the checksum of its value, so a response can be checked without a table.
 */
const SUFFIX = /^(.*)~copy([\da-f]{8})-([\da-f]{8})$/s;
const suffixOf = (number: number, checksum: number) => `~copy${hex(number)}-${hex(checksum)}`;
const hex = (number: number): string => number.toString(16).padStart(8, "0");
const SUFFIX_BYTES = suffixOf(0, 0).length;

/** Originals that are held at a time. Copies of one key lie this far apart, as if written apart. */
const CHUNK_BYTES = 4 * 2 ** 20;

/** Plans copies of about `addedBytes`, of all keys alike. @throws BenchError "USAGE" */
export async function planGrowth(path: string, addedBytes: number): Promise<Growth> {
  const keys = new Map<string, LiveKey>();
  await withSnapshot(path, (bolt) =>
    visitRecords({ bolt, path }, (name, { value }, { revision, isTombstone }) => {
      const key = { revision, valueBytes: value.length, checksum: crc32(value), copies: 0 };
      if (isTombstone) keys.delete(name);
      else keys.set(name, key);
    }),
  );
  const bytesOf = ([name, key]: [string, LiveKey]) => name.length + SUFFIX_BYTES + key.valueBytes;
  const factor = addedBytes / keys.entries().reduce((sum, entry) => sum + bytesOf(entry), 0);
  let [copies, copiedBytes, dueBytes] = [0, 0, 0];
  for (const entry of keys) {
    const [key, bytes] = [entry[1], bytesOf(entry)];
    dueBytes += factor * bytes;
    key.copies = Math.floor(factor);
    if (copiedBytes + (key.copies + 0.5) * bytes <= dueBytes) key.copies++;
    copies += key.copies;
    copiedBytes += key.copies * bytes;
  }
  return { keys, copies, copiedBytes };
}

/** Whether a record is one of the snapshot, or a copy, as it was restored. */
export function isRestored({ keys }: Growth, record: mvccpb.KeyValue): boolean {
  const [name, checksum] = [bytesToLatin1(record.key), crc32(record.value)];
  const original = keys.get(name);
  if (original) return original.revision === record.modRevision && original.checksum === checksum;
  const [, from = "", number = "", own] = SUFFIX.exec(name) ?? [];
  return own === hex(checksum) && Number.parseInt(number, 16) < (keys.get(from)?.copies ?? 0);
}

/** The records of the copies, each with a revision of its own above `lastRevision`. */
export async function* scanCopies(
  bolt: BoltFile,
  { keys }: Growth,
  lastRevision: number,
): AsyncIterable<ScanBatch> {
  const prng = createPrng(1);
  let revision = lastRevision;
  for await (const chunk of liveChunks(bolt, keys)) {
    const ownBytes = ownBytesOf(chunk.map(({ value }) => value));
    for (let number = 0; chunk.some(({ copies }) => copies > number); number++) {
      const table = substitution(prng);
      const batch = { keys: [] as Buffer[], values: [] as Uint8Array[] };
      for (const [i, original] of chunk.entries()) {
        if (number >= original.copies) continue;
        const value = varied(original.value, ownBytes[i]!, table);
        const key = Buffer.concat([original.key, Buffer.from(suffixOf(number, crc32(value)))]);
        const [createRevision, modRevision, lease] = [++revision, revision, original.lease];
        const record = { key, value, createRevision, modRevision, version: 1, lease };
        batch.keys.push(encodeRevisionKey(revision, 0));
        batch.values.push(mvccpb.KeyValue.encode(record).finish());
      }
      yield batch;
    }
  }
}

/** The current records of the keys that have copies. */
async function* liveChunks(bolt: BoltFile, keys: Growth["keys"]) {
  let chunk = new Map<LiveKey, mvccpb.KeyValue & { copies: number }>();
  let bytes = 0;
  let lastRevision = 0;
  for await (const batch of bolt.scan("key")) {
    for (const [i, encoded] of batch.values.entries()) {
      const revision = revisionKeyMain(batch.keys[i]!);
      // A transaction may put a key twice, so a chunk ends only with a revision.
      if (bytes >= CHUNK_BYTES && revision > lastRevision) {
        yield [...chunk.values()];
        [chunk, bytes] = [new Map(), 0];
      }
      lastRevision = revision;
      // A copy, since the record is a slice of a read of some megabytes.
      const record = mvccpb.KeyValue.decode(Buffer.from(encoded));
      const key = keys.get(bytesToLatin1(record.key));
      if (key?.revision !== revision || key.copies === 0) continue;
      chunk.set(key, { ...record, copies: key.copies });
      bytes += encoded.length;
    }
  }
  yield [...chunk.values()];
}
