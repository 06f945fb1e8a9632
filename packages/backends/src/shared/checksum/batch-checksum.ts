import { assert } from "@kvorum/base";
import { crc32c } from "@kvorum/base/checksum";
import type { PackedRecords } from "../../port/packed-formats.ts";
import { checksumOf, RunChecksum } from "./record-checksum.ts";
import { ZeroExtension } from "./zero-extension.ts";

/**
 * Checks all records of a batch with one native call, since a call costs as much as checksumming a
 * few thousand bytes. The records are contiguous, without their checksums, and the batch's expected
 * CRC is computed from those checksums. Only on a mismatch is each record checked, to find the
 * corrupt one. Corruption is missed as rarely as with one call per record: once in 2^32.
 */
export class BatchChecksum {
  readonly #records: RunChecksum;
  readonly #extension = new ZeroExtension();
  /** The CRC state after the bucket id, with which every checksum begins. */
  readonly #head: number;
  #expected: number;
  #checksums = new Uint32Array(1_024);
  #count = 0;

  constructor(bucketId: number) {
    this.#records = new RunChecksum(bucketId);
    this.#head = ~checksumOf(bucketId, NOTHING, NOTHING);
    this.#expected = this.#head;
  }

  /** The next record of the batch has `byteCount` bytes, key and value, and this checksum. */
  expect(byteCount: number, checksum: number): void {
    const before = this.#extension.extend(this.#expected ^ this.#head, byteCount);
    this.#expected = before ^ ~checksum;
    if (this.#count === this.#checksums.length) {
      const grown = new Uint32Array(2 * this.#count);
      grown.set(this.#checksums);
      this.#checksums = grown;
    }
    this.#checksums[this.#count++] = checksum;
  }

  /**
   * The index of the first corrupt record, or undefined. Resets for the next batch.
   * @param records one for each call of `expect`
   */
  findCorrupt({ count, bytes, bounds }: PackedRecords): number | undefined {
    const expected = this.#expected;
    this.#expected = this.#head;
    this.#count = 0;
    const whole = Buffer.from(bytes.buffer, bytes.byteOffset, bounds[3 * count - 1]!);
    if (crc32c(whole.subarray(bounds[0]), ~this.#head >>> 0) === ~expected >>> 0) return undefined;
    let corrupt = 0;
    while (corrupt < count && this.#isIntact(corrupt, whole, bounds)) corrupt++;
    assert(corrupt < count, "a corrupt batch has a corrupt record");
    return corrupt;
  }

  #isIntact(index: number, bytes: Buffer, bounds: Uint32Array): boolean {
    const checksum = this.#records.of(bytes, bounds[3 * index]!, bounds[3 * index + 2]!);
    return checksum === this.#checksums[index];
  }
}

const NOTHING = new Uint8Array(0);
