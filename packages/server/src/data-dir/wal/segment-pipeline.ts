import { join } from "node:path";
import { type File, type FileSystem, removeIfPresent } from "@kvorum/base";
import { findHistoryMark } from "./history-mark.ts";
import { mayPreallocate } from "./may-preallocate.ts";
import { createSegmentFile } from "./segment-file.ts";

export interface SegmentPipelineOptions {
  readonly fs: FileSystem;
  readonly directory: string;
  readonly segmentBytes: number;
  readonly isDurable: boolean;
  readonly isEngineVolatile?: boolean;
}

/** The name of a segment until it is complete. A start removes it, and etcd overwrites it. */
export const PREPARED_NAME = "0.tmp";

export interface PreparedSegment {
  readonly file: File;
  /** It must be renamed before the next one is prepared. */
  readonly path: string;
}

/**
 * Prepares the next segment while the current one is written. Its space is reserved where the
 * system can do that and the disk has ample space, so that the WAL survives a disk that is full for
 * a moment.
 */
export class SegmentPipeline {
  readonly #options: SegmentPipelineOptions;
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
    const path = join(directory, PREPARED_NAME);
    await removeIfPresent(fs, path);
    const allocate = async (file: File): Promise<void> => {
      if (!(await mayPreallocate(this.#options, segmentBytes))) return;
      // Another program may have filled the disk since. The engine needs the part that was reserved.
      if ((await fs.reserveSpace?.(path, segmentBytes)) === false) await file.truncate(0);
    };
    const file = await createSegmentFile({ fs, path, segmentBytes, isDurable, allocate });
    return { file, path };
  }
}

/** Removes the segments that were being prepared when a process ended. etcd uses two names. */
export async function removePrepared(fs: FileSystem, directory: string): Promise<void> {
  const mark = await findHistoryMark(fs, directory);
  for (const name of [PREPARED_NAME, "1.tmp"]) {
    const path = join(directory, name);
    if (path !== mark && (await fs.stat(path)) !== undefined) await fs.remove(path);
  }
}
