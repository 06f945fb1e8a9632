import { dirname } from "node:path";
import { type File, removeIfPresent } from "@kvorum/base";
import type { Tombstone } from "../../types.ts";
import {
  type CheckpointHeader,
  type CheckpointLocation,
  encodeHeader,
  TOMBSTONES_ENDING,
} from "./checkpoint-location.ts";
import { FrameWriter } from "./frame-file.ts";
import { limits } from "./limits.ts";
import { PayloadWriter } from "./payload.ts";

/**
 * A log of the tombstones that compactions delete after a checkpoint. A key that was deleted and
 * compacted leaves no trace in the engine, so without this log a start would consider it alive.
 */
export class TombstoneLog {
  readonly #location: CheckpointLocation;
  readonly #header: CheckpointHeader;
  /** Where the next ones go; 0 while there is no file for this checkpoint. */
  #end: number;
  #file: File | undefined;
  #revision: number;

  constructor(location: CheckpointLocation, header: CheckpointHeader, end: number) {
    this.#location = location;
    this.#header = header;
    this.#end = end;
    this.#revision = header.compactRevision;
  }

  /** Compactions up to here need no more notes. */
  get revision(): number {
    return this.#revision;
  }

  get sizeBytes(): number {
    return this.#end;
  }

  /** Resolves when those of the compaction at `revision` are durable. */
  async write(revision: number, tombstones: AsyncIterable<readonly Tombstone[]>): Promise<void> {
    const isNew = this.#end === 0;
    this.#file ??= await this.#open(isNew);
    const frames = new FrameWriter(this.#file, this.#end);
    if (isNew) await frames.write("header", encodeHeader(this.#header));
    const payload = new PayloadWriter();
    for await (const some of tombstones) {
      for (const { key, main, sub } of some) {
        payload.text(key);
        payload.number(main);
        payload.number(sub);
        if (payload.length >= limits.frameBytes) await frames.write("tombstones", payload.take());
      }
    }
    await frames.write("tombstones", payload.take());
    payload.number(revision);
    await frames.write("end", payload.take());
    await this.#file.sync();
    if (isNew) await this.#location.fs.syncDirectory(dirname(this.#location.path));
    this.#end = frames.position;
    this.#revision = revision;
  }

  async close(): Promise<void> {
    await this.#file?.close();
    this.#file = undefined;
  }

  async #open(isNew: boolean): Promise<File> {
    const { fs, path } = this.#location;
    const name = path + TOMBSTONES_ENDING;
    if (!isNew) {
      // Kept at once, so that `close` finds it if the next step fails.
      this.#file = await fs.open(name, "read-write");
      // The tail may log a compaction that the engine never recorded.
      await this.#file.truncate(this.#end);
      return this.#file;
    }
    await removeIfPresent(fs, name);
    return fs.open(name, "create");
  }
}
