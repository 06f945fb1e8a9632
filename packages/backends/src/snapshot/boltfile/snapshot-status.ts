import type { File } from "@kvorum/base";
import { extendCrc32c } from "@kvorum/base/checksum";
import { BackendError } from "../../port/port.ts";
import { checkBoltFile } from "./check.ts";
import { KeyMap } from "./key-map.ts";
import type { LeafVisitor } from "./page.ts";
import { nestedBucket, readBoltFile } from "./read.ts";
import { RevisionReader } from "./revision-reader.ts";
import type { LeafVisit } from "./tree-cursor.ts";

/** What `etcdutl snapshot status` reports. */
export interface SnapshotStatus {
  /** CRC-32C over each bucket's name, then its keys and values in order. */
  readonly hash: number;
  /** Main part of the last revision in bucket `key`; 0 when it is empty. */
  readonly revision: number;
  /** Keys that are not deleted, as 3.6 and later count. */
  readonly totalKey: number;
  /** Bytes of the database, without the hash at the end. */
  readonly totalSize: number;
  /** `storageVersion`; empty when the file has none (3.5 and earlier). */
  readonly version: string;
}

/**
 * Checks a snapshot (or a `db` file at rest) and summarizes it, in one pass. Memory grows with the
 * number of live keys, not with their values.
 * @throws BackendError "FORMAT" with etcd's text when the check finds problems; "IO"
 */
export async function snapshotStatus(file: File): Promise<SnapshotStatus> {
  const summary = new Summary(file.path);
  const { problems } = await checkBoltFile(file, (bucket, leaf) => summary.read(bucket, leaf));
  if (problems.length > 0) {
    const what = `snapshot file integrity check failed. ${problems.length} errors found.`;
    throw new BackendError("FORMAT", `${what}\n${problems.join("\n")}`);
  }
  const { sizeBytes: totalSize } = await readBoltFile(file);
  const { hash, revision, totalKey, version } = summary.end();
  return { hash, revision, totalKey, totalSize, version };
}

/** Sums up the records that the check passes to it. */
class Summary {
  readonly #crc = new RunCrc();
  readonly #liveKeys = new KeyMap();
  readonly #revisions: RevisionReader;
  #bucket: string | undefined;
  #version = "";
  /** The first record that etcd could not read. The check goes on, since its problems come first. */
  #error: unknown;

  constructor(path: string) {
    this.#revisions = new RevisionReader(path);
  }

  /** A `BucketReader`. */
  read(bucket: string, { page, place }: LeafVisit): LeafVisitor {
    const { bytes } = page;
    if (bucket !== this.#bucket) this.#crc.add(Buffer.from(bucket, "latin1"), 0, bucket.length);
    this.#bucket = bucket;
    let left = page.count;
    return (keyStart, valueStart, end, isBucket) => {
      this.#crc.add(bytes, keyStart, end);
      if (--left === 0) this.#crc.flush();
      if (this.#error !== undefined) return;
      if (isBucket) this.#error = nestedBucket(bucket, place, bytes.subarray(keyStart, valueStart));
      else if (bucket === "key") this.#countKey(bytes, keyStart, valueStart, end);
      else if (bucket === "meta" && bytes.latin1Slice(keyStart, valueStart) === "storageVersion") {
        this.#version = bytes.latin1Slice(valueStart, end);
      }
    };
  }

  /** @throws BackendError "FORMAT" */
  end(): Omit<SnapshotStatus, "totalSize"> {
    if (this.#error !== undefined) throw this.#error;
    const [revision, totalKey] = [this.#revisions.main, this.#liveKeys.size];
    return { hash: this.#crc.flush(), revision, totalKey, version: this.#version };
  }

  #countKey(bytes: Buffer, keyStart: number, valueStart: number, end: number): void {
    const revisions = this.#revisions;
    try {
      revisions.read(bytes, keyStart, valueStart, end);
    } catch (error) {
      this.#error = error;
      return;
    }
    if (revisions.isTombstone) this.#liveKeys.delete(revisions.key());
    else this.#liveKeys.set(revisions.key(), 0);
  }
}

/**
 * CRC-32C over many small slices. Contiguous slices, such as the keys and values of a leaf page,
 * are hashed as one run, because a call into the library costs as much as hashing 4 KiB.
 */
export class RunCrc {
  #crc = 0;
  #bytes: Buffer | undefined;
  #start = 0;
  #end = 0;

  /** The bytes at `[start, end)` must not change before `flush`. */
  add(bytes: Buffer, start: number, end: number): void {
    if (bytes !== this.#bytes || start !== this.#end) {
      this.flush();
      this.#bytes = bytes;
      this.#start = start;
    }
    this.#end = end;
  }

  /** Hashes the pending run. @returns the checksum of all slices so far */
  flush(): number {
    if (this.#bytes !== undefined) {
      this.#crc = extendCrc32c(this.#bytes, this.#crc, this.#start, this.#end);
    }
    this.#bytes = undefined;
    return this.#crc;
  }
}
