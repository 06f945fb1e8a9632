import { join } from "node:path";
import type { File, FileSystem } from "@kvorum/base";
import { mayPreallocate } from "./may-preallocate.js";
import { createSegmentFile } from "./segment-file.js";

export interface SegmentPipelineOptions {
  readonly fs: FileSystem;
  readonly directory: string;
  readonly segmentBytes: number;
  readonly isDurable: boolean;
  readonly isEngineVolatile?: boolean;
}

export interface PreparedSegment {
  readonly file: File;
  /** Such as "<directory>/0.tmp"; to be renamed before the next one is taken. */
  readonly path: string;
}

/**
 * Prepares the next segment while the current one is written. Its space is reserved where the
 * system can do that and the disk has ample space, so that the WAL survives a disk that is full for
 * a moment. The two names "0.tmp" and "1.tmp" alternate, so that a file just taken and the next one
 * never collide.
 */
export class SegmentPipeline {
  readonly #options: SegmentPipelineOptions;
  #count = 0;
  #next: Promise<PreparedSegment> | undefined;
  #isClosed = false;

  constructor(options: SegmentPipelineOptions) {
    this.#options = options;
  }

  /** Starts in the background; does nothing when one is being prepared or ready. */
  prepare(): void {
    if (this.#next !== undefined || this.#isClosed) return;
    this.#next = this.#create();
    // A failure shows in `take`.
    this.#next.catch(() => undefined);
  }

  /** The prepared segment, which is then the caller's. A failed preparation is tried once more. */
  async take(): Promise<PreparedSegment> {
    this.prepare();
    let taken: PreparedSegment | undefined;
    try {
      taken = await this.#next;
    } catch {
      // The disk may have been full only for a while.
    }
    taken ??= await this.#create();
    this.#next = undefined;
    this.#count++;
    return taken;
  }

  /** Waits for a running preparation, and removes a segment that was not taken. */
  async close(): Promise<void> {
    this.#isClosed = true;
    const prepared = await this.#next?.catch(() => undefined);
    this.#next = undefined;
    if (prepared === undefined) return;
    await prepared.file.close();
    await this.#options.fs.remove(prepared.path);
  }

  async #create(): Promise<PreparedSegment> {
    const { fs, directory, segmentBytes, isDurable } = this.#options;
    const path = join(directory, `${this.#count % 2}.tmp`);
    if ((await fs.stat(path)) !== undefined) await fs.remove(path);
    const allocate = async (file: File): Promise<void> => {
      if (!(await mayPreallocate(this.#options, segmentBytes))) return;
      // Another program may have filled the disk since. The engine needs the part that was reserved.
      if ((await fs.reserveSpace?.(path, segmentBytes)) === false) await file.truncate(0);
    };
    const file = await createSegmentFile({ fs, path, segmentBytes, isDurable, allocate });
    return { file, path };
  }
}
