import { join } from "node:path";
import type { File } from "@kvorum/base";
import { PREPARE_NEXT_AT_FILL, ZEROS_AHEAD } from "../limits.ts";
import { mayPreallocate } from "./may-preallocate.ts";
import type { LogEnd } from "./open-log.ts";
import { fillWithZeros } from "./segment-file.ts";
import type { SegmentName } from "./segment-name.ts";
import { SegmentPipeline, type SegmentPipelineOptions } from "./segment-pipeline.ts";

/**
 * The segment that the WAL appends to. Its methods are called one at a time, and throw the file
 * system's errors; after one, only `close` may follow.
 *
 *     | records ............ | zeros on the disk | never written; reads as zeros |
 *                            ^ end               ^ zeroedEnd
 *
 * A durable write to new blocks also waits for the file system's journal, which takes a short write
 * two to three times as long. So short writes go into blocks that were zero-filled in advance. Long
 * ones don't: they gain little, and the disk would get every byte of the WAL twice.
 *
 * Rejected: filling each segment in the background, which cost a quarter of the rate on a volume of
 * 125 MiB/s, and doubled the p99. Also writing zeros and records at once: Linux reports a failed
 * sync once for each open file, perhaps to the zeros alone.
 */
export class LogTail {
  readonly #options: SegmentPipelineOptions;
  readonly #pipeline: SegmentPipeline;
  #file: File;
  #end: number;
  #zeroedEnd: number;
  /** A moving average of the writes' lengths. */
  #usualBytes = 0;

  /** Owns the file of `end` from now on. */
  constructor(
    options: SegmentPipelineOptions,
    end: Pick<LogEnd, "tail" | "position" | "zeroedEnd">,
  ) {
    this.#options = options;
    this.#pipeline = new SegmentPipeline(options);
    this.#file = end.tail;
    this.#end = end.position;
    this.#zeroedEnd = end.zeroedEnd;
  }

  /** Resolves when the records in `parts` are durable; they are borrowed until then. */
  append(parts: readonly Uint8Array[]): Promise<void> {
    const written = this.#write(parts);
    if (this.#end >= this.#options.segmentBytes * PREPARE_NEXT_AT_FILL) this.#pipeline.prepare();
    return written;
  }

  #write(parts: readonly Uint8Array[]): Promise<void> {
    const position = this.#end;
    for (const { length } of parts) this.#end += length;
    this.#usualBytes += (this.#end - position - this.#usualBytes) / ZEROS_AHEAD.averagedWrites;
    if (parts.length === 1) return this.#file.write(parts[0]!, position);
    return this.#file.writeParts(parts, position);
  }

  /** Whether `writeZeros` pays off now: writes are short, and the next may reach new blocks. */
  get wantsZeros(): boolean {
    const { isDurable, segmentBytes } = this.#options;
    if (!isDurable || this.#usualBytes > ZEROS_AHEAD.writeBytesMax) return false;
    const neededEnd = Math.min(segmentBytes, this.#end + 2 * this.#usualBytes);
    return Math.max(this.#end, this.#zeroedEnd) < neededEnd;
  }

  /**
   * Zero-fills one step beyond all records and earlier zeros, or skips that step if space is short.
   * Call it only if `wantsZeros`.
   */
  async writeZeros(): Promise<void> {
    const start = Math.max(this.#end, this.#zeroedEnd);
    this.#zeroedEnd = Math.min(this.#options.segmentBytes, start + ZEROS_AHEAD.stepBytes);
    if (!(await mayPreallocate(this.#options, ZEROS_AHEAD.stepBytes))) return;
    await fillWithZeros(this.#file, start, this.#zeroedEnd);
  }

  /** Switches to a new segment, which gets its name only once its head is on disk. */
  async cut(opens: SegmentName, head: readonly Uint8Array[]): Promise<void> {
    const { fs, directory, isDurable } = this.#options;
    const old = this.#file;
    // The old segment is complete and durable; only its size is not final yet.
    await old.truncate(this.#end);
    if (isDurable) await old.sync();
    const { file, path } = await this.#pipeline.take();
    this.#file = file;
    this.#end = 0;
    this.#zeroedEnd = 0;
    await old.close();
    await this.#write(head);
    await fs.rename(path, join(directory, opens.name));
    if (isDurable) await fs.syncDirectory(directory);
  }

  async close(): Promise<void> {
    await this.#pipeline.close();
    await this.#file.close();
  }
}
