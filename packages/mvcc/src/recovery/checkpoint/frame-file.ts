import type { File } from "@kvorum/base";
import { crc32c } from "@kvorum/base/checksum";
import { limits } from "./limits.ts";

/** What a frame holds; stored as one byte. */
export type FrameKind = "header" | "keys" | "sizes" | "tombstones" | "end" | "heads";

export interface Frame {
  readonly kind: FrameKind;
  readonly payload: Buffer;
  /** Where it ends in the file. */
  readonly end: number;
}

/**
 * Writes a file of checksummed frames:
 *
 *     | payload bytes u32 | CRC-32C of the rest u32 | kind u8 | payload | ...       little-endian
 */
export class FrameWriter {
  readonly #file: File;
  #position: number;

  /** @param position where the last whole frame ends */
  constructor(file: File, position: number) {
    this.#file = file;
    this.#position = position;
  }

  get position(): number {
    return this.#position;
  }

  async write(kind: FrameKind, payload: Uint8Array): Promise<void> {
    const frame = Buffer.allocUnsafe(HEADER_BYTES + payload.length);
    frame.writeUInt32LE(payload.length, 0);
    frame[8] = KINDS.indexOf(kind);
    frame.set(payload, HEADER_BYTES);
    frame.writeUInt32LE(crc32c(frame.subarray(8)), 4);
    await this.#file.write(frame, this.#position);
    this.#position += frame.length;
  }
}

/** Yields the frames from offset `start` on, and stops at the first torn or corrupt one. */
export async function* readFrames(file: File, start = 0): AsyncGenerator<Frame, void, undefined> {
  const input = new Input(file, { start, end: await file.sizeBytes() });
  for (let end = start; ;) {
    const header = await input.take(HEADER_BYTES - 1);
    if (header === undefined) return;
    const [payloadBytes, crc] = [header.readUInt32LE(0), header.readUInt32LE(4)];
    const checked = await input.take(1 + payloadBytes);
    if (checked === undefined || crc32c(checked) !== crc) return;
    const kind = KINDS[checked[0]!];
    if (kind === undefined) return;
    end += HEADER_BYTES + payloadBytes;
    yield { kind, payload: checked.subarray(1), end };
  }
}

/** A part of a file, read some mebibytes at a time. */
class Input {
  readonly #file: File;
  readonly #end: number;
  /** Where `#bytes` stands in the file. */
  #position: number;
  #bytes: Buffer = Buffer.alloc(0);
  #at = 0;

  constructor(file: File, { start, end }: { readonly start: number; readonly end: number }) {
    this.#file = file;
    this.#position = start;
    this.#end = end;
  }

  /** The next `count` bytes, which nothing overwrites; undefined when the file ends before. */
  async take(count: number): Promise<Buffer | undefined> {
    if (this.#at + count > this.#bytes.length && !(await this.#fill(count))) return undefined;
    const start = this.#at;
    this.#at += count;
    return this.#bytes.subarray(start, this.#at);
  }

  async #fill(count: number): Promise<boolean> {
    const position = this.#position + this.#at;
    const left = this.#end - position;
    if (left < count) return false;
    const bytes = Buffer.allocUnsafe(Math.min(left, Math.max(count, limits.readBytes)));
    for (let filled = 0; filled < bytes.length;) {
      const read = await this.#file.read(bytes.subarray(filled), position + filled);
      if (read === 0) return false;
      filled += read;
    }
    this.#position = position;
    this.#bytes = bytes;
    this.#at = 0;
    return true;
  }
}

const HEADER_BYTES = 9;
/** Each kind is stored as its index, so add new ones at the end. */
const KINDS: readonly FrameKind[] = ["header", "keys", "sizes", "tombstones", "end", "heads"];
