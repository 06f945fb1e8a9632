import type { File } from "@kvorum/base";
import { KeyValueReader } from "../../record/key-value.ts";
import { headOf } from "../../record/record-head.ts";
import type { RecordTotal } from "../../record/record-sizes.ts";
import type { StoreState } from "../../store-state.ts";
import { type PacedScanOptions, pacedScan } from "../scrub-store.ts";
import { type CheckpointLocation, INDEX_ENDING } from "./checkpoint-location.ts";
import type { CommittedHeads } from "./committed-heads.ts";
import { type DeltaFrame, DeltaFrameWriter, deltaFrameOf } from "./delta-frame.ts";
import { FrameWriter, readFrames } from "./frame-file.ts";
import { limits } from "./limits.ts";

/** How far a checkpoint's file reaches with its delta. */
export interface DeltaEnd {
  /** Where the next frame goes. */
  readonly position: number;
  /** A start reads the records after this revision from the engine. */
  readonly revision: number;
  /** `RecordSizes.totalPut` at about that revision. */
  readonly put: RecordTotal;
}

/** If an extension is stopped, the frames that it has written remain valid. */
export type ExtendOptions = Pick<PacedScanOptions, "pauseFactor" | "isStopped">;

/**
 * The checkpoint delta: the heads (records without their values) of everything stored since a
 * checkpoint, kept after its end mark in the same file. A start reads the heads instead of the
 * records, so its time depends on their number and not their size.
 *
 *     | checkpoint at 100 | end | heads (100, 180] | heads (180, 260] |        engine: 261 ...
 *
 * These records are durable in the engine. Most heads are collected as it commits them; others,
 * such as those from before a start, are read back from it. If a crash loses part of the file, a
 * start reads that part from the engine too.
 */
export class Delta {
  readonly #location: CheckpointLocation;
  /** Where the checkpoint ends in the file. */
  readonly #start: number;
  #end: DeltaEnd;

  constructor(location: CheckpointLocation, start: number, end: DeltaEnd) {
    this.#location = location;
    this.#start = start;
    this.#end = end;
  }

  get end(): DeltaEnd {
    return this.#end;
  }

  get sizeBytes(): number {
    return this.#end.position - this.#start;
  }

  /**
   * Extends the delta up to the store's revision. One call at a time, and none while the file is
   * being replaced.
   * @throws errors of the engine and of the file; the frames written so far remain usable
   */
  async extend(state: StoreState, settled: CommittedHeads, options: ExtendOptions): Promise<void> {
    const { records, currentRevision } = state;
    const put = records.sizes.totalPut;
    await records.flush();
    const atHand = settled.take();
    const file = await this.#location.fs.open(this.#location.path + INDEX_ENDING, "read-write");
    try {
      const upTo = atHand[0]?.after ?? currentRevision;
      if (upTo > this.#end.revision) await this.#readBack(file, state, { ...options, upTo });
      if (upTo > this.#end.revision) return;
      for (const frame of atHand) {
        if (frame.upTo > this.#end.revision) await this.#write(file, frame, this.#end.put);
      }
      this.#end = { ...this.#end, put };
      await file.sync();
    } finally {
      await file.close();
    }
  }

  /** The frames that a new checkpoint at `revision` inherits. Must not run during `extend`. */
  async *framesAbove(revision: number): AsyncGenerator<DeltaFrame, void> {
    if (this.#end.revision <= revision) return;
    const file = await this.#location.fs.open(this.#location.path + INDEX_ENDING, "read");
    try {
      let known = revision;
      for await (const { payload, end } of readFrames(file, this.#start)) {
        const frame = deltaFrameOf(payload);
        if (end > this.#end.position || frame.after > known) return;
        if (frame.upTo <= known) continue;
        known = frame.upTo;
        yield frame;
      }
    } finally {
      await file.close();
    }
  }

  async #readBack(
    file: File,
    { records, clock }: StoreState,
    options: ExtendOptions & { readonly upTo: number },
  ): Promise<void> {
    const frames = new DeltaFrameWriter(this.#end.revision);
    const reader = new KeyValueReader();
    let main = this.#end.revision;
    let { count, bytes } = this.#end.put;
    for await (const cursor of pacedScan({ records, clock, from: main + 1, ...options })) {
      for (let i = 0; i < cursor.count; i++) {
        cursor.moveTo(i);
        const isFull = cursor.main > main && frames.lengthBytes >= limits.frameBytes;
        if (isFull) await this.#write(file, frames.take(main), { count, bytes });
        main = cursor.main;
        count++;
        bytes += cursor.bytes;
        frames.add(headOf(cursor, reader));
      }
    }
    if (!options.isStopped()) await this.#write(file, frames.take(options.upTo), { count, bytes });
  }

  async #write(file: File, { upTo, payload }: DeltaFrame, put: RecordTotal): Promise<void> {
    const writer = new FrameWriter(file, this.#end.position);
    await writer.write("heads", payload);
    this.#end = { position: writer.position, revision: upTo, put };
  }
}
