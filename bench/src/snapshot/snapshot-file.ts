import { BackendError } from "@kvorum/backends";
import {
  type BoltFile,
  readBoltFile,
  SNAPSHOT_HASH_BYTES,
  verifySnapshotFile,
} from "@kvorum/backends/boltfile";
import { type File, messageOf } from "@kvorum/base";
import { nodeFileSystem } from "@kvorum/base/node";
import { refuseAsSnapshot, StorageError } from "@kvorum/server/storage";
import { BenchError } from "../bench-error.ts";

/** A database is whole pages, and every page size is a multiple of this. */
const SECTOR_BYTES = 512;

const REMEDY = "Save one with etcdctl snapshot save FILE or kvorumctl snapshot save FILE";

/**
 * Opens the user's snapshot read-only for `work`. Whatever is wrong with the file, now or during a
 * scan, becomes one kind of error.
 * @throws BenchError "USAGE"
 */
export async function withSnapshot<T>(
  path: string,
  work: (bolt: BoltFile, file: File) => Promise<T>,
): Promise<T> {
  const file = await open(path);
  try {
    const bolt = await readBoltFile(file);
    if (!bolt.buckets.includes("key"))
      throw unusable(path, "it is a bbolt file of another program");
    return await work(bolt, file);
  } catch (cause) {
    if (!(cause instanceof BackendError)) throw cause;
    throw unusable(path, cause.message.replace(`${path}: `, ""), cause);
  } finally {
    await file.close();
  }
}

/** Checks the hash of a snapshot. The `db` file of a stopped etcd has none, and passes. */
export async function checkHash(file: File): Promise<void> {
  const rest = (await file.sizeBytes()) % SECTOR_BYTES;
  if (rest === 0) return;
  if (rest !== SNAPSHOT_HASH_BYTES) throw unusable(file.path, "it is truncated or has extra bytes");
  await verifySnapshotFile(file, { skipHashCheck: false }).catch((cause: unknown) => {
    if (!(cause instanceof BackendError) || cause.code !== "FORMAT") throw cause;
    throw unusable(file.path, "its SHA-256 does not match, so it is corrupt", cause);
  });
}

export function unusable(path: string, reason: string, cause?: unknown): BenchError {
  const message = `--snapshot ${path} is no usable snapshot: ${reason}. ${REMEDY}`;
  return new BenchError("USAGE", message, { cause });
}

async function open(path: string): Promise<File> {
  try {
    await refuseAsSnapshot(nodeFileSystem, path);
    // Opening a pipe would wait for its writer.
    if ((await nodeFileSystem.stat(path))?.isSpecial) {
      throw new Error("it is read several times, so it must be a regular file");
    }
    return await nodeFileSystem.open(path, "read");
  } catch (cause) {
    const message =
      cause instanceof StorageError
        ? `--snapshot ${cause.message}`
        : `--snapshot ${path} can't be read: ${messageOf(cause)}`;
    throw new BenchError("USAGE", message, { cause });
  }
}
