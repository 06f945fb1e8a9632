import { FRAME_HEADER_BYTES, FRAME_SALTS_AT } from "./wal-format.ts";

/** SQLite's checksum: two sums over pairs of 32-bit words, carried on from frame to frame. */
export class RunningSum {
  readonly #isLittleEndian: boolean;
  #first = 0;
  #second = 0;

  constructor(isBigEndian: boolean) {
    this.#isLittleEndian = !isBigEndian;
  }

  /** Starts a checksum in the byte order that this WAL header declares. */
  static of(header: Buffer): RunningSum {
    return new RunningSum((header.readUInt32BE(0) & 1) === 1);
  }

  /** Continues from the checksum that is stored at `at`. */
  read(bytes: Buffer, at: number): void {
    this.#first = bytes.readInt32BE(at);
    this.#second = bytes.readInt32BE(at + 4);
  }

  /** Adds the frame at `start`, without its salts and its own sum. */
  addFrame(bytes: Buffer, start: number, pageBytes: number): void {
    this.add(bytes, start, FRAME_SALTS_AT);
    this.add(bytes, start + FRAME_HEADER_BYTES, pageBytes);
  }

  add(bytes: Buffer, start: number, length: number): void {
    const view = new DataView(bytes.buffer, bytes.byteOffset + start, length);
    let first = this.#first;
    let second = this.#second;
    for (let i = 0; i < length; i += 8) {
      first = (first + view.getUint32(i, this.#isLittleEndian) + second) | 0;
      second = (second + view.getUint32(i + 4, this.#isLittleEndian) + first) | 0;
    }
    this.#first = first;
    this.#second = second;
  }

  equals(bytes: Buffer, at: number): boolean {
    return (
      bytes.readUInt32BE(at) === this.#first >>> 0 &&
      bytes.readUInt32BE(at + 4) === this.#second >>> 0
    );
  }
}
