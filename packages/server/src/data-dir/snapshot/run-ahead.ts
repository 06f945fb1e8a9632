import { dirname } from "node:path";
import { BackendError } from "@kvorum/backends";
import { type BoltStream, readFully } from "@kvorum/backends/boltfile";
import type { Clock, File } from "@kvorum/base";
import { removeLargeFile } from "../remove-large-file.ts";
import { StorageError } from "../storage-error.ts";
import { asStorageError } from "./as-storage-error.ts";
import { endWith } from "./end-with.ts";
import {
  SNAPSHOT_AHEAD_BYTES,
  SNAPSHOT_BYTES_PER_MS_MIN,
  SNAPSHOT_PATIENCE_MS,
  SNAPSHOT_STALL_MS,
  SPOOL_FREE_BYTES_MIN,
  SPOOL_STEP_BYTES,
} from "./limits.ts";
import { createAnew, type SpoolLocation } from "./spool-location.ts";

/** A chunk that waits for the receiver: itself, or where it stands in the spool. */
type Waiting = Buffer | { readonly position: number; readonly bytes: number };

export interface RunAheadOptions {
  readonly spool: SpoolLocation;
  readonly clock: Clock;
  /** How long the source waits for a receiver that takes nothing. Default `SNAPSHOT_PATIENCE_MS`. */
  readonly patienceMs?: number;
  /** Called once, at once when the source has ended or failed. */
  readonly ended: () => Promise<void>;
}

/**
 * Spools `source` for a slow receiver, which must not pin what the source reads from. Chunks that
 * the receiver has not taken wait in memory up to a limit, and then backpressure applies. Once the
 * receiver is `patienceMs` behind the rate `SNAPSHOT_BYTES_PER_MS_MIN`, the excess goes to a spool
 * file, created on first use. If the disk has no space for that, backpressure applies to the end,
 * and a receiver that stalls is dropped.
 *
 * Begins at once. The chunks must be read to their end, or given up with `return()`, which waits
 * until the source has ended too; the spool is gone then.
 * @throws (while iterating) errors of the source; StorageError "NO_SPACE" | "IO" of the spool
 */
export function runAhead(source: BoltStream, options: RunAheadOptions): BoltStream {
  const ahead = new RunAhead(source, options);
  return { ...source, chunks: endWith(ahead.chunks(), () => ahead.stop()) };
}

class RunAhead {
  readonly #source: BoltStream;
  readonly #spool: SpoolLocation;
  readonly #clock: Clock;
  readonly #reading: Promise<void>;
  #waiting: Waiting[] = [];
  #heldBytes = 0;
  /** Bytes of the spool that are used, and the chunks in it that wait. */
  #spoolBytes = 0;
  #spooledChunks = 0;
  /** The length for which the disk was found to have free space. */
  #spoolBytesMax = 0;
  /** How many bytes of the source have been buffered so far. */
  #keptBytes = 0;
  #file: File | undefined;
  #failure: { readonly error: unknown } | undefined;
  #hasEnded = false;
  #isStopped = false;
  #wake: (() => void) | undefined;
  #patienceMs: number;
  /** The receiver has taken something, or will take nothing more. */
  #taken: (() => void) | undefined;

  constructor(source: BoltStream, { spool, clock, patienceMs, ended }: RunAheadOptions) {
    this.#source = source;
    this.#spool = spool;
    this.#clock = clock;
    this.#patienceMs = patienceMs ?? SNAPSHOT_PATIENCE_MS;
    this.#reading = this.#read(ended);
  }

  async *chunks(): AsyncGenerator<Buffer, void, undefined> {
    for (;;) {
      const next = this.#waiting.shift();
      if (next !== undefined) {
        yield Buffer.isBuffer(next) ? this.#release(next) : await this.#unspool(next);
      } else if (this.#failure !== undefined) {
        throw this.#failure.error;
      } else if (this.#hasEnded) {
        return;
      } else {
        await new Promise<void>((resolve) => {
          this.#wake = resolve;
        });
      }
    }
  }

  /** Resolves when the source has ended and the spool is removed; its space comes later. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#waiting = [];
    this.#taken?.();
    await this.#reading;
    if (this.#file === undefined) return;
    await this.#file.close();
    await removeLargeFile(this.#spool.fs, this.#spool.path);
  }

  async #read(ended: () => Promise<void>): Promise<void> {
    try {
      try {
        for await (const chunk of this.#source.chunks) {
          if (this.#isStopped) return;
          const { length } = chunk;
          await this.#keep(chunk);
          this.#keptBytes += length;
          this.#wake?.();
        }
      } finally {
        await ended();
      }
    } catch (error) {
      this.#failure = { error };
    } finally {
      this.#hasEnded = true;
      this.#wake?.();
    }
  }

  /** Behind a chunk in the spool one may be held in memory again: the list has their order. */
  async #keep(chunk: Buffer): Promise<void> {
    const mustWait = () => this.#isFull(chunk) && !this.#isStopped;
    while (mustWait() && this.#patienceMs > 0) await this.#waitPatiently();
    try {
      while (mustWait()) {
        if (await this.#hasFreeSpace(chunk)) return await this.#putIntoSpool(chunk);
        if (mustWait() && !(await this.#isTakenWithin(SNAPSHOT_STALL_MS))) throw this.#stalled();
      }
    } catch (error) {
      throw asStorageError(error, "save a snapshot to", this.#spool.path);
    }
    if (this.#isStopped) return;
    this.#heldBytes += chunk.length;
    this.#waiting.push(chunk);
  }

  /** Whether the spool may take the chunk: the disk has free space for the remainder, too. */
  async #hasFreeSpace(chunk: Buffer): Promise<boolean> {
    if (this.#spooledChunks === 0) this.#spoolBytes = 0;
    const end = this.#spoolBytes + chunk.length;
    if (end <= this.#spoolBytesMax) return true;
    const { fs, path } = this.#spool;
    const freeBytes = (await fs.freeBytes?.(dirname(path))) ?? Number.POSITIVE_INFINITY;
    // The length of a store for another member is an estimate.
    const restBytes = Math.max(this.#source.totalBytes - this.#keptBytes, SPOOL_STEP_BYTES);
    const staysFree = Math.max(SPOOL_FREE_BYTES_MIN, this.#spoolBytes + restBytes);
    if (freeBytes - restBytes < staysFree) return false;
    this.#spoolBytesMax = end + SPOOL_STEP_BYTES;
    return true;
  }

  async #putIntoSpool(chunk: Buffer): Promise<void> {
    this.#file ??= await createAnew(this.#spool.fs, this.#spool.path);
    const position = this.#spoolBytes;
    await this.#file.write(chunk, position);
    this.#spoolBytes = position + chunk.length;
    this.#spooledChunks++;
    this.#waiting.push({ position, bytes: chunk.length });
    this.#source.memory.give(chunk);
  }

  #stalled(): StorageError {
    const { path } = this.#spool;
    const text =
      `the receiver of a snapshot has read nothing for ${SNAPSHOT_STALL_MS / 1000} s, and the disk ` +
      `has no free space to spool the rest in ${path}; ask for it again, and keep reading`;
    return new StorageError("NO_SPACE", text, { path });
  }

  #isFull(chunk: Buffer): boolean {
    return this.#heldBytes > 0 && this.#heldBytes + chunk.length > SNAPSHOT_AHEAD_BYTES;
  }

  /** Until the receiver takes a chunk, or the patience is spent. */
  async #waitPatiently(): Promise<void> {
    const startMs = this.#clock.nowMs();
    await this.#isTakenWithin(this.#patienceMs);
    this.#patienceMs -= this.#clock.nowMs() - startMs;
  }

  async #isTakenWithin(timeMs: number): Promise<boolean> {
    const isTaken = await new Promise<boolean>((resolve) => {
      const timer = this.#clock.after(timeMs, () => resolve(false));
      this.#taken = () => {
        timer.clear();
        resolve(true);
      };
    });
    this.#taken = undefined;
    return isTaken;
  }

  #release(chunk: Buffer): Buffer {
    this.#heldBytes -= chunk.length;
    if (this.#patienceMs > 0) this.#patienceMs += chunk.length / SNAPSHOT_BYTES_PER_MS_MIN;
    this.#taken?.();
    return chunk;
  }

  async #unspool({ position, bytes }: Exclude<Waiting, Buffer>): Promise<Buffer> {
    const chunk = this.#source.memory.take(bytes).subarray(0, bytes);
    try {
      const count = await readFully(this.#file!, chunk, position);
      this.#spooledChunks--;
      this.#taken?.();
      if (count === bytes) return chunk;
      throw new BackendError("FORMAT", `${this.#spool.path}: ends at byte ${position + count}`);
    } catch (error) {
      throw asStorageError(error, "read a snapshot from", this.#spool.path);
    }
  }
}
