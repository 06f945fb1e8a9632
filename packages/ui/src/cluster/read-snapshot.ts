import { arrayOfBytes, bytesFromBase64 } from "../api/bytes.js";

/** A message of the stream that a member responds with. */
export interface SnapshotChunk {
  readonly blob?: string;
  readonly remaining_bytes?: string;
}

/**
 * Reads a snapshot's chunks, to be saved as one file.
 * @param onPart receives the progress, from 0 to 1
 */
export async function readSnapshot(
  chunks: AsyncIterable<SnapshotChunk>,
  onPart: (part: number) => void,
): Promise<Uint8Array<ArrayBuffer>[]> {
  const pieces: Uint8Array<ArrayBuffer>[] = [];
  let bytes = 0;
  for await (const { blob, remaining_bytes } of chunks) {
    const piece = arrayOfBytes(bytesFromBase64(blob));
    pieces.push(piece);
    bytes += piece.length;
    onPart(bytes / (bytes + Number(remaining_bytes ?? 0)));
  }
  return pieces;
}
