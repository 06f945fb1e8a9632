import { etcdserverpb, limits } from "@kvorum/api";
import { varintSize, writeVarint } from "@kvorum/base";
import type { MessageSource, StreamCall } from "@kvorum/grpc";
import { Pace } from "./response/pace.ts";

/** A snapshot file as a forward-only stream whose length is known before it begins. */
export interface SnapshotStream {
  readonly totalBytes: number;
  readonly chunks: AsyncIterable<Buffer>;
  /** Recycles chunks that have been sent. */
  readonly memory: { give(chunk: Buffer): void };
}

export interface SnapshotSource {
  /**
   * Opens a frozen view of the store, with etcd's trailer. The view is released when the iteration
   * of its chunks ends, early or not.
   */
  openSnapshot(): Promise<SnapshotStream>;
  /** For the messages' version field; empty while unknown. */
  storageVersion(): string;
}

/**
 * Maintenance.Snapshot: sends 32 KiB messages, each with the number of bytes remaining, then one
 * with the SHA-256 of the preceding bytes. The file's bytes are copied once, into the output's own
 * buffer when it has space.
 * @param onWait told when a wait for the client begins and ends
 */
export async function sendSnapshot(
  call: StreamCall,
  source: SnapshotSource,
  onWait?: (isWaiting: boolean) => void,
): Promise<void> {
  const pace = new Pace(call);
  const version = versionField(source.storageVersion());
  const snapshot = await source.openSnapshot();
  let remainingBytes = snapshot.totalBytes - TRAILER_BYTES;
  let sent: Buffer | undefined;
  // Leaving the loop early closes the iterator, which releases the frozen state.
  for await (const chunk of snapshot.chunks) {
    for (let start = 0; start < chunk.length;) {
      let mayGoOn = true;
      const burstEnd = Math.min(chunk.length, start + BURST_BYTES);
      for (; start < burstEnd; start += limits.snapshotChunkBytes) {
        if (pace.isOver) return;
        const blob = chunk.subarray(start, start + limits.snapshotChunkBytes);
        remainingBytes = Math.max(0, remainingBytes - blob.length);
        mayGoOn = call.writeParts([
          fieldsBefore(blob, remainingBytes),
          new BytesSource(blob),
          version,
        ]);
      }
      if (mayGoOn) continue;
      onWait?.(true);
      await pace.drained();
      onWait?.(false);
    }
    // Once all queued bytes belong to this chunk, the previous chunk has been copied.
    if (call.queuedBytes > chunk.length) continue;
    if (sent !== undefined) snapshot.memory.give(sent);
    sent = chunk;
  }
  call.end();
}

/** Bytes that are copied into the output, so that it holds no reference to them. */
class BytesSource implements MessageSource {
  readonly #bytes: Buffer;
  #at = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  get length(): number {
    return this.#bytes.length;
  }

  copyNext(into: Uint8Array, at: number, count: number): void {
    this.#bytes.copy(into, at, this.#at, this.#at + count);
    this.#at += count;
  }
}

/**
 * The fields before the blob's bytes, encoded by hand because a snapshot has tens of thousands of
 * messages.
 */
function fieldsBefore(blob: Buffer, remainingBytes: number): Uint8Array {
  const hasRemaining = remainingBytes > 0;
  const before = hasRemaining ? 1 + varintSize(remainingBytes) : 0;
  const fields = Buffer.allocUnsafe(before + 1 + varintSize(blob.length));
  if (hasRemaining) {
    fields[0] = REMAINING_TAG;
    writeVarint(fields, 1, remainingBytes);
  }
  fields[before] = BLOB_TAG;
  writeVarint(fields, before + 1, blob.length);
  return fields;
}

/** What follows the blob. */
function versionField(version: string): Uint8Array {
  const fields = { header: undefined, remainingBytes: 0n, blob: new Uint8Array(0), version };
  return etcdserverpb.SnapshotResponse.encode(fields).finish();
}

/** Field 2, a number. */
const REMAINING_TAG = 2 << 3;
/** Field 3, bytes. */
const BLOB_TAG = (3 << 3) | 2;

/**
 * Bytes written between checks for backpressure, and so roughly how much of a snapshot a connection
 * buffers. Fewer, larger socket writes cost less.
 */
const BURST_BYTES = 8 * limits.snapshotChunkBytes;

/** SHA-256 */
const TRAILER_BYTES = 32;
