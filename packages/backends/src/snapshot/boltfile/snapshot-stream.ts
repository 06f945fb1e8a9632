import { createHash } from "node:crypto";
import type { File } from "@kvorum/base";
import { BackendError } from "../../port/port.ts";
import type { BoltSource, WriteBoltOptions } from "./build-pages.ts";
import { ChunkMemory } from "./chunk-memory.ts";
import { CHUNK_BYTES_DEFAULT } from "./limits.ts";
import type { BoundedBucket } from "./page-bound.ts";
import { readFully } from "./page-reader.ts";
import { type BoltStream, writeBoltFile, writeBoltFileWithin } from "./write.ts";

/** Bytes of the hash that ends a snapshot file. */
export const SNAPSHOT_HASH_BYTES = 32;

/**
 * A snapshot file as `Maintenance.Snapshot` streams it and `etcdctl snapshot save` stores it: a
 * bolt database, then the SHA-256 of its bytes. `totalBytes` counts the hash too. Scans the source
 * twice.
 * @throws as `writeBoltFile`
 */
export async function snapshotStream(
  source: BoltSource,
  options: WriteBoltOptions = {},
): Promise<BoltStream> {
  return withHash(await writeBoltFile(source, options));
}

/** The same with a single scan, or undefined: see `writeBoltFileWithin`. */
export async function snapshotStreamWithin(
  source: BoltSource,
  bounded: BoundedBucket,
  options: WriteBoltOptions = {},
): Promise<BoltStream | undefined> {
  const database = await writeBoltFileWithin(source, bounded, options);
  return database === undefined ? undefined : withHash(database);
}

/**
 * The same stream from a database file, such as one from `writeBoltFileTo`. The file must stay open
 * until the stream ends.
 * @param databaseBytes size of the database; later bytes of the file are left out
 */
export function snapshotFileStream(file: File, databaseBytes: number): BoltStream {
  const memory = new ChunkMemory();
  const chunks = readChunks(file, databaseBytes, memory);
  return withHash({ totalBytes: databaseBytes, chunks, memory });
}

function withHash({ totalBytes, chunks, memory }: BoltStream): BoltStream {
  return { totalBytes: totalBytes + SNAPSHOT_HASH_BYTES, chunks: appendHash(chunks), memory };
}

/**
 * Reads the first `sizeBytes` of a file, prefetching one chunk. The receiver owns the chunks, and
 * may return them to `memory`.
 */
export async function* readChunks(
  file: File,
  sizeBytes: number,
  memory = new ChunkMemory(),
): AsyncGenerator<Buffer, void, undefined> {
  const read = async (position: number): Promise<Buffer> => {
    const bytes = Math.min(CHUNK_BYTES_DEFAULT, sizeBytes - position);
    const chunk = memory.take(bytes).subarray(0, bytes);
    const count = await readFully(file, chunk, position);
    if (count === chunk.length) return chunk;
    throw new BackendError("FORMAT", `${file.path}: ends at byte ${position + count}`);
  };
  let next = read(0);
  for (let position = 0; position < sizeBytes;) {
    const chunk = await next;
    position += chunk.length;
    next = read(position);
    // When the receiver gives up, nobody awaits this one.
    next.catch(() => {});
    yield chunk;
  }
}

async function* appendHash(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer, void, undefined> {
  const hash = createHash("sha256");
  for await (const chunk of chunks) {
    hash.update(chunk);
    yield chunk;
  }
  yield hash.digest();
}
