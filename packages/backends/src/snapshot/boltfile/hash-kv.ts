import { asBuffer, bytesToLatin1, type File } from "@kvorum/base";
import { packedOf } from "../../shared/scan/packed-batch.ts";
import { formatError } from "./format.ts";
import { KeyMap } from "./key-map.ts";
import { type BoltFile, readBoltFile } from "./read.ts";
import { mainRevision, RevisionReader } from "./revision-reader.ts";
import { RunCrc } from "./snapshot-status.ts";

const MAIN_REVISION_BYTES = 8;
const BUCKET_NAME = Buffer.from("key");

/** What `etcdutl hashkv` reports. `compactRevision` is -1 if the store was never compacted. */
export interface FileHash {
  readonly hash: number;
  readonly hashRevision: number;
  readonly compactRevision: number;
}

/**
 * HashKV of a snapshot or a `db` file at rest. A compacted store takes two scans, and memory for
 * its live keys; any other takes one. Source: etcd's kvHasher.
 * @param requested the last revision to hash; 0 for the newest
 * @throws BackendError "FORMAT" | "IO"
 */
export async function hashKvOfFile(
  file: File,
  requested: number,
): Promise<FileHash | "compacted" | "future"> {
  const bolt = await readBoltFile(file);
  const compactRevision = await compactRevisionOf(bolt, file.path);
  if (requested > 0 && requested < compactRevision) return "compacted";
  const upTo = requested === 0 ? Number.POSITIVE_INFINITY : requested;
  const record = new RevisionReader(file.path);

  // For each key that exists at `upTo`, the position of its newest record.
  const kept = new KeyMap();
  if (compactRevision !== -1) {
    await hashRecords(bolt, record, (position) => {
      if (record.main > upTo) return false;
      if (record.isTombstone) kept.delete(record.key());
      else kept.set(record.key(), position);
      return false;
    });
  }

  const keepsNothing = kept.size === 0;
  let currentRevision = Math.max(1, compactRevision);
  const hash = await hashRecords(bolt, record, (position) => {
    const { main, isTombstone } = record;
    currentRevision = Math.max(currentRevision, main);
    if (main > upTo) return false;
    if (main > compactRevision) return true;
    if (!keepsNothing && kept.get(record.key()) !== position) return false;
    // A tombstone at the compact revision may be gone on members of older releases.
    return !(isTombstone && main === compactRevision);
  });
  if (requested > currentRevision) return "future";
  return { hash, hashRevision: requested || currentRevision, compactRevision };
}

/** A scheduled compaction counts, since a start resumes it. */
async function compactRevisionOf(bolt: BoltFile, path: string): Promise<number> {
  let revision = -1;
  for await (const { keys, values } of bolt.scan("meta")) {
    for (const [i, key] of keys.entries()) {
      const name = bytesToLatin1(key);
      if (!["finishedCompactRev", "scheduledCompactRev"].includes(name)) continue;
      const value = values[i]!;
      if (value.length < MAIN_REVISION_BYTES) {
        throw formatError(path, `${name} has ${value.length} bytes, too few for a revision`);
      }
      revision = Math.max(revision, mainRevision(asBuffer(value)));
    }
  }
  return revision;
}

/** Reads each record of bucket "key" into `record`, and hashes those that `counts` accepts. */
async function hashRecords(
  bolt: BoltFile,
  record: RevisionReader,
  counts: (position: number) => boolean,
): Promise<number> {
  const crc = new RunCrc();
  crc.add(BUCKET_NAME, 0, BUCKET_NAME.length);
  let position = 0;
  for await (const batch of bolt.scan("key")) {
    const packed = packedOf(batch);
    const { count, bounds } = packed;
    const bytes = asBuffer(packed.bytes);
    for (let at = 0; at < 3 * count; at += 3) {
      record.read(bytes, bounds[at]!, bounds[at + 1]!, bounds[at + 2]!);
      if (counts(position++)) crc.add(bytes, bounds[at]!, bounds[at + 2]!);
    }
    crc.flush();
    packed.recycle?.();
  }
  return crc.flush();
}
