import type { RawBatch, RawKeyValue } from "@kvorum/api";
import { varintSize, writeVarint } from "@kvorum/base";
import { limits } from "../limits.ts";
import type { BlockPool } from "./block-pool.ts";

/** The tags of `RangeResponse.kvs`, which `PutResponse.prev_kv` shares, and of a deletion's list. */
export const LIST_TAG = { kvs: 0x12, prevKvs: 0x1a } as const;

/**
 * Records as the bytes of a repeated field, in pooled blocks. No record spans two blocks.
 *
 *     | tag length record | tag length record | unused |    | tag length record | ...
 *
 * It is filled, and then consumed once. Each block goes back to the pool when it is consumed.
 */
export class WireRecords implements RawBatch {
  count = 0;
  length = 0;
  /** The block of the last `append`. */
  block = EMPTY;
  readonly #pool: BlockPool;
  readonly #tag: number;
  /** The bytes of `block` that are in use. */
  #end = 0;
  #earlier: { readonly block: Buffer; readonly end: number }[] | undefined;
  /** The bytes of the first block that are consumed. */
  #consumed = 0;

  constructor(pool: BlockPool, tag: number = LIST_TAG.kvs) {
    this.#pool = pool;
    this.#tag = tag;
  }

  /**
   * Adds space for a record, which the caller must fill.
   * @param expectedBytes the expected size of this field and those to come, to size a new block
   * @returns where the record goes in `block`
   */
  append(length: number, expectedBytes: number): number {
    const bytes = fieldBytes(length);
    if (this.#end + bytes > this.block.length) {
      if (this.#end > 0) {
        this.#earlier ??= [];
        this.#earlier.push({ block: this.block, end: this.#end });
      }
      this.block = this.#pool.take(Math.max(bytes, Math.min(expectedBytes, limits.batchBytes)));
      this.#end = 0;
    }
    this.block[this.#end] = this.#tag;
    const at = writeVarint(this.block, this.#end + 1, length);
    this.#end = at + length;
    this.count++;
    this.length += bytes;
    return at;
  }

  copyNext(into: Uint8Array, at: number, count: number): void {
    for (let done = 0; done < count;) {
      const earlier = this.#earlier?.[0];
      const block = earlier?.block ?? this.block;
      const end = earlier?.end ?? this.#end;
      const start = this.#consumed;
      this.#consumed = Math.min(end, start + count - done);
      done += block.copy(into, at + done, start, this.#consumed);
      if (this.#consumed === end) this.#dropFirst();
    }
  }

  *records(): Generator<RawKeyValue, void, void> {
    while (this.#end > 0) {
      const { block, end } = this.#earlier?.[0] ?? { block: this.block, end: this.#end };
      for (let at = 0; at < end;) {
        let length = 0;
        for (let shift = 0; shift === 0 || block[at]! >= 0x80; shift += 7) {
          length |= (block[++at]! & 0x7f) << shift;
        }
        at += 1 + length;
        yield block.subarray(at - length, at);
      }
      this.#dropFirst();
    }
  }

  #dropFirst(): void {
    const earlier = this.#earlier?.shift();
    this.#pool.giveBack(earlier?.block ?? this.block);
    this.#consumed = 0;
    if (earlier !== undefined) return;
    this.block = EMPTY;
    this.#end = 0;
  }
}

/** What a record takes in a list, with its tag and its length. */
export function fieldBytes(length: number): number {
  return 1 + varintSize(length) + length;
}

const EMPTY: Buffer = Buffer.alloc(0);
