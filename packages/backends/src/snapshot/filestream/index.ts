/** The stream in which members with the same engine send a store's files to each other. */

export type { SentFile } from "../../port/packed-formats.js";
export { type FilePiece, readPieces } from "./read-pieces.js";
export { endMark, waitMark, writePieces } from "./write-pieces.js";
