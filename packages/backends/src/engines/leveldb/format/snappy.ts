/** Decompresses a raw Snappy block whose checksum has been verified. */
export function inflateSnappy(packed: Buffer): Buffer {
  const plain = Buffer.allocUnsafe(plainLength(packed, 0));
  inflateInto(plain, packed, 0, packed.length);
  return plain;
}

/** The decompressed length of the block that begins at `at`. */
export function plainLength(packed: Buffer, at: number): number {
  let length = 0;
  for (let shift = 0; ; shift += 7) {
    const byte = packed[at++]!;
    length += (byte & 0x7f) * 2 ** shift;
    if (byte < 0x80) return length;
  }
}

/**
 * Decompresses the block at [at, end) to the start of `plain`, which must be large enough. Later
 * bytes of `plain` may be overwritten. Source: Snappy, format_description.txt.
 */
export function inflateInto(plain: Buffer, packed: Buffer, at: number, end: number): void {
  const source = viewOf(packed);
  const target = viewOf(plain);
  const lastRead = packed.length - STEP_BYTES;
  const lastWrite = plain.length - STEP_BYTES;
  while (packed[at++]! >= 0x80);
  for (let filled = 0, count = 0; at < end; filled += count) {
    const tag = packed[at++]!;
    count = (tag >> 2) + 1;
    if ((tag & 3) === 0) {
      if (count > 60) {
        const bytes = count - 60;
        count = (bytes === 1 ? packed[at]! : packed.readUIntLE(at, bytes)) + 1;
        at += bytes;
      }
      if (count < NATIVE_BYTES_MIN && at + count <= lastRead && filled + count <= lastWrite) {
        for (let i = 0; i < count; i += STEP_BYTES) copyStep(target, filled + i, source, at + i);
      } else packed.copy(plain, filled, at, at + count);
      at += count;
      continue;
    }
    let offset: number;
    if ((tag & 3) === 1) {
      count = ((tag >> 2) & 7) + 4;
      offset = ((tag >> 5) << 8) | packed[at++]!;
    } else if ((tag & 3) === 2) {
      offset = source.getUint16(at, true);
      at += 2;
    } else {
      offset = source.getInt32(at, true);
      at += 4;
    }
    const from = filled - offset;
    // The source may overlap the target, so words can be copied only if the two are a word apart.
    if (offset >= WORD_BYTES && filled + count <= lastWrite) {
      for (let i = 0; i < count; i += STEP_BYTES) copyStep(target, filled + i, target, from + i);
    } else for (let i = 0; i < count; i++) plain[filled + i] = plain[from + i]!;
  }
}

const WORD_BYTES = 4;
/**
 * Bytes copied per step. Most literals and copies are shorter; the next one overwrites the excess.
 */
const STEP_BYTES = 4 * WORD_BYTES;
/** From this length on, a native copy is faster than copying in steps. */
const NATIVE_BYTES_MIN = 256;

function copyStep(target: DataView, to: number, source: DataView, from: number): void {
  target.setInt32(to, source.getInt32(from, true), true);
  target.setInt32(to + 4, source.getInt32(from + 4, true), true);
  target.setInt32(to + 8, source.getInt32(from + 8, true), true);
  target.setInt32(to + 12, source.getInt32(from + 12, true), true);
}

function viewOf(bytes: Buffer): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
}
