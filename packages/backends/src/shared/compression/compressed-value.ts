/**
 * With `values=zstd` a revision is stored as one zstd frame, made with Kvorum's dictionary:
 *
 *     plain        value | checksum of the value
 *     compressed   frame | checksum of the value
 *
 * So the checksum covers the decompression, too, and it tells the two encodings apart: a record is
 * compressed if it begins like a frame and its checksum does not match the stored bytes. One store
 * may hold both, and reading needs no setting.
 *
 * Rejected: a dictionary trained on the store's own values. It would keep parts of deleted secrets,
 * and every thread that reads would have to find it.
 */
import {
  COMPRESSED_KEY_BYTES_MAX,
  COMPRESSED_SHARE_MAX,
  COMPRESSED_VALUE_BYTES,
} from "../limits.ts";
import { loadZstd } from "./load-zstd.ts";

/**
 * The frame to store for a record of the revisions; undefined if the value is to stay plain. The
 * frame is shorter than the value, and valid until the next call in this thread.
 * @throws BackendError as `loadZstd` and `Zstd`
 */
export function compressedValue(record: {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}): Uint8Array | undefined {
  const { length } = record.value;
  if (length < COMPRESSED_VALUE_BYTES.least || length > COMPRESSED_VALUE_BYTES.most) return;
  if (record.key.length > COMPRESSED_KEY_BYTES_MAX) return;
  const frame = loadZstd().compress(record.value);
  return frame.length <= length * COMPRESSED_SHARE_MAX ? frame : undefined;
}

/** The first byte of every frame. No `mvccpb.KeyValue` with a key begins with it. */
export const FRAME_FIRST_BYTE = 0x28;

const MAGIC = [FRAME_FIRST_BYTE, 0xb5, 0x2f, 0xfd];
const DICTIONARY_ID_BYTES = [0, 1, 2, 4];

/**
 * The length of the value in a frame; undefined if `compressedValue` makes no such header.
 * Source: RFC 8878, 3.1.1.1.
 *
 *     magic (4) | descriptor (1) | window (0 or 1) | dictionary id (0 to 4) | length (2 or 4, LE)
 */
export function plainLengthOf(frame: Uint8Array): number | undefined {
  if (!MAGIC.every((byte, i) => frame[i] === byte)) return undefined;
  const descriptor = frame[4] ?? 0;
  const isSingleSegment = (descriptor & 0x20) !== 0;
  const at = 5 + (isSingleSegment ? 0 : 1) + DICTIONARY_ID_BYTES[descriptor & 3]!;
  const width = 1 << (descriptor >> 6);
  if ((width !== 2 && width !== 4) || at + width > frame.length) return undefined;
  let length = width === 2 ? 256 : 0;
  for (let i = 0; i < width; i++) length += frame[at + i]! * 256 ** i;
  return length <= COMPRESSED_VALUE_BYTES.most ? length : undefined;
}
