/** The stream in which members with the same engine send a store's files to each other. */
export { type FilePiece, readPieces } from "./read-pieces.js";
export { endMark, type SentFile, waitMark, writePieces } from "./write-pieces.js";
