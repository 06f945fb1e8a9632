/** The files of a store as members with the same engine send them to each other. */
export { type FilePiece, readPieces } from "./read-pieces.js";
export { endMark, type SentFile, writePieces } from "./write-pieces.js";
