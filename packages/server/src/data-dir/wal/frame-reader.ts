import type { File, FileSystem } from "@kvorum/base";
import { READ_CHUNK_BYTES } from "../limits.ts";

/**
 * What is at the reader's position:
 * - "frame": a whole frame.
 * - "end": the end of the data (a length of zero, or the end of the file).
 * - "short": a frame that the file is too short for.
 * - "refill": unknown until more bytes are read.
 */
export type FrameStatus = "frame" | "end" | "short" | "refill";

export interface FrameReaderOptions {
  /** Where a frame begins; 0 when absent. */
  readonly position?: number;
  /** If true, a refill may overwrite the previous chunk. */
  readonly reusesMemory?: boolean;
}

const LENGTH_BYTES = 8;

/**
 * Reads one segment frame by frame, in large chunks, without a promise per frame: call `peek`, and
 * on "refill" await `refill` and peek again. Views of a chunk may be kept, unless it
 * `reusesMemory`.
 */
export class FrameReader {
  readonly path: string;
  readonly file: File;
  readonly #reusesMemory: boolean;
  #sizeBytes: number;
  #position: number;
  #chunk = Buffer.alloc(0);
  #chunkStart: number;
  #recordLength = 0;
  #paddingLength = 0;

  private constructor(file: File, sizeBytes: number, options: FrameReaderOptions) {
    const { position = 0, reusesMemory = false } = options;
    this.path = file.path;
    this.file = file;
    this.#reusesMemory = reusesMemory;
    this.#sizeBytes = sizeBytes;
    this.#position = position;
    this.#chunkStart = position;
  }

  static async open(
    fs: FileSystem,
    path: string,
    options: FrameReaderOptions = {},
  ): Promise<FrameReader> {
    const file = await fs.open(path, "read");
    try {
      return new FrameReader(file, await file.sizeBytes(), options);
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  /** Where the current frame starts, in bytes from the start of the file. */
  get position(): number {
    return this.#position;
  }

  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  peek(): FrameStatus {
    const left = this.#sizeBytes - this.#position;
    if (left === 0) return "end";
    if (left < LENGTH_BYTES) return "short";
    const at = this.#position - this.#chunkStart;
    const held = this.#chunk.length - at;
    if (held < LENGTH_BYTES) {
      this.#recordLength = 0;
      this.#paddingLength = 0;
      return "refill";
    }
    const low = this.#chunk.readUInt32LE(at);
    const high = this.#chunk.readUInt32LE(at + 4);
    if (low === 0 && high === 0) return "end";
    this.#recordLength = low + (high & 0x00ff_ffff) * 2 ** 32;
    this.#paddingLength = high >= 0x8000_0000 ? (high >>> 24) & 7 : 0;
    if (this.#frameLength() > left) return "short";
    return this.#frameLength() > held ? "refill" : "frame";
  }

  /** Reads on from the current frame: at least `bytesMin`, or up to the end of the file. */
  async refill(bytesMin = 0): Promise<void> {
    const wanted = Math.max(READ_CHUNK_BYTES, bytesMin, this.#frameLength());
    const length = Math.min(wanted, this.#sizeBytes - this.#position);
    const { buffer } = this.#chunk;
    const isReused = this.#reusesMemory && buffer.byteLength >= length;
    const chunk = isReused ? Buffer.from(buffer, 0, length) : Buffer.allocUnsafeSlow(length);
    let done = 0;
    while (done < length) {
      const count = await this.file.read(chunk.subarray(done), this.#position + done);
      if (count === 0) break;
      done += count;
    }
    if (done < length) this.#sizeBytes = this.#position + done;
    this.#chunk = chunk.subarray(0, done);
    this.#chunkStart = this.#position;
  }

  /** The memory that holds the frame; valid after `peek` said "frame", as are the next three. */
  get bytes(): Buffer {
    return this.#chunk;
  }

  /** Where the record starts in `bytes`. */
  get recordStart(): number {
    return this.#position - this.#chunkStart + LENGTH_BYTES;
  }

  get recordEnd(): number {
    return this.recordStart + this.#recordLength;
  }

  /** The end of the padding behind the record. */
  get paddedEnd(): number {
    return this.recordEnd + this.#paddingLength;
  }

  /** Advances to the next frame. Call it once the current one is found valid. */
  advance(): void {
    this.#position += this.#frameLength();
  }

  close(): Promise<void> {
    return this.file.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #frameLength(): number {
    return LENGTH_BYTES + this.#recordLength + this.#paddingLength;
  }
}
