import type { FileOwner } from "../../port/packed-formats.ts";
import type { ByteSource } from "../recordstream/byte-source.ts";
import { corruptStream } from "../recordstream/format.ts";
import { FILE_NAME, isWhole, PIECE_HEADER_BYTES, readHeader } from "./format.ts";

/** A part of a file. The first one has position 0, and each further one follows the one before. */
export interface FilePiece {
  readonly owner: FileOwner;
  /** A name within a directory, never a path. */
  readonly name: string;
  readonly position: number;
  /** The receiver's. */
  readonly payload: Buffer;
  /** The file ends with it. */
  readonly isLast: boolean;
}

/**
 * Reads the chunks of a stream from `writePieces`, up to its end mark.
 * @throws (while iterating) BackendError "FORMAT" when the stream is corrupt; errors of the source
 */
export async function* readPieces(source: ByteSource): AsyncGenerator<FilePiece, void, undefined> {
  let unfinished: FilePiece | undefined;
  for (let piece = await readPiece(source); piece !== undefined; piece = await readPiece(source)) {
    if (piece === "wait") continue;
    if (!follows(piece, unfinished)) {
      throw corruptStream(`byte ${piece.position} of ${piece.name} comes out of order`);
    }
    unfinished = piece.isLast ? undefined : piece;
    yield piece;
  }
  if (unfinished !== undefined) throw corruptStream(`the end of ${unfinished.name} is missing`);
  await source.end();
}

/** Undefined for the end mark. */
async function readPiece(source: ByteSource): Promise<FilePiece | "wait" | undefined> {
  const head = await source.read(PIECE_HEADER_BYTES);
  const { payloadBytes, position, fileBytes, owner, nameBytes } = readHeader(head);
  const restBytes = nameBytes + payloadBytes;
  const rest = restBytes === 0 ? Buffer.alloc(0) : await source.read(restBytes);
  if (!isWhole(head, rest)) throw corruptStream("a chunk of a file has a wrong checksum");
  if (owner === undefined || owner === "wait") return owner;
  const name = rest.toString("latin1", 0, nameBytes);
  if (!FILE_NAME.test(name)) throw corruptStream(`no file is called ${JSON.stringify(name)}`);
  const isLast = position + payloadBytes === fileBytes;
  return { owner, name, position, payload: rest.subarray(nameBytes), isLast };
}

function follows({ owner, name, position }: FilePiece, before: FilePiece | undefined): boolean {
  if (before === undefined) return position === 0;
  const isSameFile = owner === before.owner && name === before.name;
  return isSameFile && position === before.position + before.payload.length;
}
