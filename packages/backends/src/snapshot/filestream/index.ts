/** The stream in which members with the same engine send a store's files to each other. */

export type { SentFile } from "../../port/packed-formats.ts";
export { type FilePiece, readPieces } from "./read-pieces.ts";
export { endMark, waitMark, writePieces } from "./write-pieces.ts";
