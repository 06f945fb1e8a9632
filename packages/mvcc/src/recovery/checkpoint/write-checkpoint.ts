import { dirname } from "node:path";
import { cleanUpAfter, type File, removeIfPresent } from "@kvorum/base";
import type { TreeIndex } from "../../key-index/tree-index.ts";
import type { RecordSizes } from "../../record/record-sizes.ts";
import {
  type CheckpointHeader,
  type CheckpointLocation,
  encodeHeader,
  INDEX_ENDING,
} from "./checkpoint-location.ts";
import type { DeltaFrame } from "./delta-frame.ts";
import { EntryWriter } from "./entry-codec.ts";
import { type FrameKind, FrameWriter } from "./frame-file.ts";
import { limits } from "./limits.ts";
import { PayloadWriter } from "./payload.ts";

export interface CheckpointSource {
  readonly index: TreeIndex;
  readonly sizes: RecordSizes;
  readonly header: CheckpointHeader;
  /**
   * Runs one slice of the work synchronously, and may pause after it. False aborts the checkpoint
   * without a trace: a compaction is about to begin, and only a compaction changes the index at or
   * below the checkpoint's revision.
   */
  readonly slice: (work: () => void) => Promise<boolean>;
  /**
   * Makes all changes so far durable; needed if the index changes while it is written. A key that
   * has changed since the revision is written without its lease, so the file is wrong for an engine
   * that lacks this change.
   * @returns the revision that is durable then
   */
  readonly flush?: () => Promise<number>;
  /** The changes made while the checkpoint was written, which are appended last. */
  readonly delta?: () => AsyncIterable<DeltaFrame>;
}

export interface WrittenCheckpoint {
  /** The size of the checkpoint without its delta. */
  readonly sizeBytes: number;
  /** Where the file ends, and the last revision that it knows of. */
  readonly position: number;
  readonly revision: number;
}

/**
 * Writes the index as of the header's revision, whatever is put and deleted meanwhile. That
 * revision must be durable in the engine. @returns undefined if it was aborted
 */
export async function writeCheckpoint(
  { fs, path }: CheckpointLocation,
  source: CheckpointSource,
): Promise<WrittenCheckpoint | undefined> {
  const target = path + INDEX_ENDING;
  const temporary = `${target}.tmp`;
  await removeIfPresent(fs, temporary);
  const file = await fs.open(temporary, "create");
  try {
    const written = await writeAll(file, source).finally(() => file.close());
    if (written !== undefined && (await source.slice(() => {}))) {
      await fs.rename(temporary, target);
      await fs.syncDirectory(dirname(path));
      return written;
    }
  } catch (error) {
    // Free the space, in case the disk is full.
    throw await cleanUpAfter(error, () => removeIfPresent(fs, temporary));
  }
  await fs.remove(temporary);
  return undefined;
}

async function writeAll(
  file: File,
  source: CheckpointSource,
): Promise<WrittenCheckpoint | undefined> {
  const output = new Output(file);
  await output.write("header", encodeHeader(source.header));
  const keys = { kind: "keys", slice: keySlices(source) } as const;
  const sizes = { kind: "sizes", slice: sizeSlices(source) } as const;
  for (const part of [keys, sizes])
    if (!(await writeSlices(output, source, part))) return undefined;
  const end = new PayloadWriter();
  if (source.flush !== undefined) end.number(await source.flush());
  await output.write("end", end.take());
  const { sizeBytes } = output;
  let { revision } = source.header;
  for await (const { upTo, payload } of source.delta?.() ?? []) {
    await output.write("heads", payload);
    revision = upTo;
  }
  await file.sync();
  return { sizeBytes, position: output.sizeBytes, revision };
}

/** Syncs periodically, because one large sync would delay the WAL. */
class Output {
  readonly #file: File;
  readonly #frames: FrameWriter;
  #syncedBytes = 0;

  constructor(file: File) {
    this.#file = file;
    this.#frames = new FrameWriter(file, 0);
  }

  get sizeBytes(): number {
    return this.#frames.position;
  }

  async write(kind: FrameKind, payload: Uint8Array): Promise<void> {
    await this.#frames.write(kind, payload);
    if (this.sizeBytes - this.#syncedBytes < limits.syncBytes) return;
    await this.#file.sync();
    this.#syncedBytes = this.sizeBytes;
  }
}

/**
 * Adds a slice to the payload, which is empty where a frame begins. @returns whether more is left
 */
type Slice = (payload: PayloadWriter) => boolean;

async function writeSlices(
  output: Output,
  source: CheckpointSource,
  { kind, slice }: { readonly kind: FrameKind; readonly slice: Slice },
): Promise<boolean> {
  const payload = new PayloadWriter();
  let hasMore = true;
  const work = (): void => {
    hasMore = slice(payload);
  };
  while (hasMore) {
    if (!(await source.slice(work))) return false;
    if (!hasMore || payload.length >= limits.frameBytes) await output.write(kind, payload.take());
  }
  return true;
}

function keySlices({ index, header }: CheckpointSource): Slice {
  let from: string | undefined = "";
  return (payload) => {
    const writer = new EntryWriter(payload, header.revision);
    const bytesMax = payload.length + limits.sliceBytes;
    from = index.visitPacked(
      from!,
      limits.sliceKeys,
      (leaf, i, entries) => writer.write(leaf, i, entries),
      () => payload.length >= bytesMax,
    );
    return from !== undefined;
  };
}

function sizeSlices({ sizes, header }: CheckpointSource): Slice {
  let block: number | undefined = 0;
  let previous = 0;
  return (payload) => {
    if (payload.length === 0) previous = 0;
    for (let left = limits.sliceSizeBlocks; left > 0 && block !== undefined; left--) {
      block = sizes.visitBlock(block, header.revision, (main, sub, bytes) => {
        payload.number(main - previous);
        payload.number(sub);
        payload.number(bytes);
        previous = main;
      });
    }
    return block !== undefined;
  };
}
