/** Writes and reads the stream in which members send a store's records to each other. */
export type { Coding } from "../../port/packed-formats.ts";
export { type ByteSource, byteSourceOf } from "./byte-source.ts";
export { RECORD_STREAM_FORM, type RecordBlock, recordsIn } from "./format.ts";
export { readBlocks } from "./read-blocks.ts";
export { recordStream } from "./record-stream.ts";
