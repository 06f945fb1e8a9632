import type { FastView } from "../../port/fast-paths.ts";
import type { Coding } from "../../port/packed-formats.ts";
import { ChunkMemory } from "../boltfile/chunk-memory.ts";
import { writeBlocks } from "./write-blocks.ts";

/** The bytes of a stream, whose length nobody knows in advance. To be iterated once. */
export interface RecordStream {
  /** The receiver owns the chunks, and may return them to `memory`. */
  readonly chunks: AsyncGenerator<Buffer, void, undefined>;
  readonly memory: ChunkMemory;
}

/**
 * The blocks of a view, made in its scanning thread where it has one.
 * @param coding one that the receiver reads; every member reads the default
 */
export function recordStream(view: FastView, coding: Coding = "zstd"): RecordStream {
  const memory = new ChunkMemory();
  return { chunks: view.blocks?.(memory, coding) ?? writeBlocks(view, memory, coding), memory };
}
