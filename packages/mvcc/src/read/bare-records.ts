import type { RawKeyValue } from "@kvorum/api";
import { limits } from "../limits.ts";
import { lastAtOrBelow } from "../record/last-at-or-below.ts";

/** Records back to back. */
interface Block {
  readonly bytes: Buffer;
  /** The start offset of each record, then the end offset of the last. */
  readonly bounds: Uint32Array;
}

/**
 * The KeyValues of a keys_only range while it is sorted, packed into blocks: a Buffer each would
 * take several times the size of the data.
 */
export class BareRecords {
  count = 0;
  bytes = 0;
  readonly #blocks: Block[] = [];
  /** The number of each block's first record. */
  readonly #firsts: number[] = [];
  #last: RawKeyValue[] = [];
  #lastBytes = 0;

  /** Holds on to the record until its block is packed. */
  add(record: RawKeyValue): void {
    const { length } = record;
    this.count++;
    this.bytes += length;
    this.#last.push(record);
    this.#lastBytes += length + limits.recordOverheadBytes;
    if (this.#lastBytes >= limits.bareBlockBytes) this.#pack();
  }

  #pack(): void {
    const bounds = new Uint32Array(this.#last.length + 1);
    for (let i = 0; i < this.#last.length; i++) bounds[i + 1] = bounds[i]! + this.#last[i]!.length;
    this.#blocks.push({ bytes: Buffer.concat(this.#last), bounds });
    this.#firsts.push(this.count - this.#last.length);
    this.#last = [];
    this.#lastBytes = 0;
  }

  /** A record by its number. It may be a view, which holds its whole block. */
  at(index: number): RawKeyValue {
    const packed = this.count - this.#last.length;
    if (index >= packed) return this.#last[index - packed]!;
    const number = lastAtOrBelow(this.#firsts, this.#firsts.length, index);
    const { bytes, bounds } = this.#blocks[number]!;
    const offset = index - this.#firsts[number]!;
    return bytes.subarray(bounds[offset], bounds[offset + 1]);
  }
}
