import { bytesToLatin1, type File } from "@kvorum/base";
import { formatError } from "./format.js";
import { KeyMap } from "./key-set.js";
import { type BoltFile, readBoltFile } from "./read.js";
import { mainRevision, parseRecord, RunCrc } from "./snapshot-status.js";

const MAIN_REVISION_BYTES = 8;

/** What `etcdutl hashkv` reports. `compactRevision` is -1 if the store was never compacted. */
export interface FileHash {
  readonly hash: number;
  readonly hashRevision: number;
  readonly compactRevision: number;
}

/**
 * HashKV of a snapshot or a `db` file at rest, in two scans. Memory grows with the number of live
 * keys, not with their values. Source: etcd's kvHasher.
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

  // For each key that exists at `upTo`, the position of its newest record.
  const kept = new KeyMap();
  let currentRevision = Math.max(1, compactRevision);
  await forEachRecord(bolt, (revision, record, position) => {
    const { key, isTombstone } = parseRecord(file.path, revision, record);
    const main = mainRevision(revision);
    currentRevision = Math.max(currentRevision, main);
    if (main > upTo) return;
    if (isTombstone) kept.delete(key);
    else kept.set(key, position);
  });
  if (requested > currentRevision) return "future";

  const keepsNothing = kept.size === 0;
  const crc = new RunCrc();
  crc.add(Buffer.from("key"));
  await forEachRecord(bolt, (revision, record, position) => {
    const main = mainRevision(revision);
    if (main > upTo) return;
    if (main <= compactRevision) {
      const { key, isTombstone } = parseRecord(file.path, revision, record);
      if (!keepsNothing && kept.get(key) !== position) return;
      // A tombstone at the compact revision may be gone on members of older releases.
      if (isTombstone && main === compactRevision) return;
    }
    crc.add(revision);
    crc.add(record);
  });
  return { hash: crc.digest(), hashRevision: requested || currentRevision, compactRevision };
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
      revision = Math.max(revision, mainRevision(value));
    }
  }
  return revision;
}

async function forEachRecord(
  bolt: BoltFile,
  visit: (revision: Uint8Array, record: Uint8Array, position: number) => void,
): Promise<void> {
  let position = 0;
  for await (const { keys, values } of bolt.scan("key")) {
    for (let i = 0; i < keys.length; i++) visit(keys[i]!, values[i]!, position++);
  }
}
