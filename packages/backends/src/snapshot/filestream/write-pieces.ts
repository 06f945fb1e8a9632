import type { SentFile } from "../../port/packed-formats.ts";
import { BackendError } from "../../port/port.ts";
import type { ChunkMemory } from "../boltfile/chunk-memory.ts";
import { ChunkOutput } from "../boltfile/page-writer.ts";
import { PAYLOAD_BYTES_MAX, PIECE_HEADER_BYTES, sealPiece } from "./format.ts";

/**
 * Encodes files as a file stream, without the end mark, in buffers that `memory` can reuse. Each
 * file is requested only after the previous one is read. Memory: a chunk or two.
 * @throws (while iterating) errors of the files; BackendError "IO" if one is shorter than declared
 */
export async function* writePieces(
  files: Iterable<SentFile>,
  memory: ChunkMemory,
): AsyncGenerator<Buffer, void, undefined> {
  const output = new ChunkOutput(memory);
  for (const file of files) {
    // An empty file has a piece, too.
    let position = 0;
    do {
      position += await addPiece(output, file, position);
      yield* output.takeReady();
    } while (position < file.sizeBytes);
  }
  output.flush();
  yield* output.takeReady();
}

/** What follows the last piece. */
export function endMark(): Buffer {
  return markOf(undefined);
}

/** A keep-alive between files, since a silent transfer is aborted. */
export function waitMark(): Buffer {
  return markOf("wait");
}

function markOf(owner: "wait" | undefined): Buffer {
  const mark = Buffer.alloc(PIECE_HEADER_BYTES);
  sealPiece(mark, { payloadBytes: 0, position: 0, fileBytes: 0, owner, nameBytes: 0 });
  return mark;
}

/** @returns the bytes of its payload */
async function addPiece(output: ChunkOutput, file: SentFile, position: number): Promise<number> {
  const { owner, name, sizeBytes: fileBytes } = file;
  const payloadBytes = Math.min(PAYLOAD_BYTES_MAX, fileBytes - position);
  const payloadAt = PIECE_HEADER_BYTES + name.length;
  const at = output.reserve(payloadAt + payloadBytes);
  const piece = output.chunk.subarray(at, at + payloadAt + payloadBytes);
  const count = payloadBytes === 0 ? 0 : await file.read(piece.subarray(payloadAt), position);
  if (count < payloadBytes) {
    throw new BackendError("IO", `${name} ends at byte ${position + count}, not at ${fileBytes}`);
  }
  piece.write(name, PIECE_HEADER_BYTES, "latin1");
  sealPiece(piece, { payloadBytes, position, fileBytes, owner, nameBytes: name.length });
  return payloadBytes;
}
