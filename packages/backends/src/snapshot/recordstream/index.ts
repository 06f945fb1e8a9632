/** Writes and reads the stream in which members send a store's records to each other. */
export type { Coding } from "../../port/packed-formats.js";
export { type ByteSource, byteSourceOf } from "./byte-source.js";
export { RECORD_STREAM_FORM, type RecordBlock } from "./format.js";
export { readBlocks } from "./read-blocks.js";
export { recordStream } from "./record-stream.js";
