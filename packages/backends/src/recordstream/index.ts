/** The records of a store as members of Kvorum send them to each other: made and read as streams. */
export { BEST_CODING, type Coding } from "./codings.js";
export { RECORD_STREAM_FORM, type RecordBlock } from "./format.js";
export { localSource } from "./local-source.js";
export { type ByteSource, readBlocks } from "./read-blocks.js";
export { recordStream } from "./record-stream.js";
