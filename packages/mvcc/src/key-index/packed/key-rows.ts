import type { FoundRevision } from "../found-revision.ts";
import { asInteger } from "./as-integer.ts";
import { BLOCK_UNITS, blockNumberOf, NO_SLOT, offsetOf, SlotPool } from "./slot-pool.ts";

/**
 * The newest revision and the lease of keys, in numbered rows outside the heap:
 *
 *     | main (8) | created (8) | version (8) | sub (4) | slot in `RevisionLists`, if any (4) |
 */
export class KeyRows {
  readonly #pool = new SlotPool();
  /** By the number of the rows' block; made with its first lease. */
  readonly #leases: (BigInt64Array | undefined)[] = [];
  /**
   * One bit a row, set if it has a revision list: a compaction finds those without reading the
   * others.
   */
  #withList = new Int32Array(0);

  /** Every row is below this. */
  get end(): number {
    return this.#pool.end;
  }

  /** A row without a revision list or a lease, for the caller to `write`. */
  add(): number {
    const row = this.#pool.take(ROW_BYTES);
    if (row >> 5 < this.#withList.length) return row;
    const bits = new Int32Array((2 * this.end) / 32);
    bits.set(this.#withList);
    this.#withList = bits;
    return row;
  }

  /** The row must have no revision list and no lease. */
  free(row: number): void {
    if (this.#pool.free(row)) this.#leases[blockNumberOf(row)] = undefined;
  }

  read(row: number, into: FoundRevision): void {
    const { numbers, words } = this.#pool.memoryOf(row);
    const at = offsetOf(row) >> 3;
    into.main = asInteger(numbers[at]!);
    into.created = asInteger(numbers[at + 1]!);
    into.version = asInteger(numbers[at + 2]!);
    into.sub = words[2 * at + SUB_WORD]!;
  }

  write(row: number, { main, sub, created, version }: Readonly<FoundRevision>): void {
    const { numbers, words } = this.#pool.memoryOf(row);
    const at = offsetOf(row) >> 3;
    numbers[at] = main;
    numbers[at + 1] = created;
    numbers[at + 2] = version;
    words[2 * at + SUB_WORD] = sub;
  }

  /** `NO_SLOT` is "none". */
  listOf(row: number): number {
    return this.#pool.memoryOf(row).words[(offsetOf(row) >> 2) + LIST_WORD]!;
  }

  setList(row: number, list: number): void {
    if (list === NO_SLOT) this.#withList[row >> 5]! &= ~(1 << (row & 31));
    else this.#withList[row >> 5]! |= 1 << (row & 31);
    this.#pool.memoryOf(row).words[(offsetOf(row) >> 2) + LIST_WORD] = list;
  }

  /** The first row from `from` on that has a revision list, or else `end`. */
  nextWithList(from: number): number {
    const words = this.#withList;
    for (let at = from >> 5, mask = -1 << (from & 31); at < words.length; at++, mask = -1) {
      const bits = words[at]! & mask;
      // `bits & -bits` is the lowest one that is set.
      if (bits !== 0) return 32 * at + 31 - Math.clz32(bits & -bits);
    }
    return this.end;
  }

  /** 0n is "none". */
  leaseOf(row: number): bigint {
    return this.#leases[blockNumberOf(row)]?.[row % BLOCK_UNITS] ?? 0n;
  }

  setLease(row: number, lease: bigint): void {
    if (lease !== 0n) this.#leases[blockNumberOf(row)] ??= new BigInt64Array(BLOCK_UNITS);
    const leases = this.#leases[blockNumberOf(row)];
    if (leases !== undefined) leases[row % BLOCK_UNITS] = lease;
  }
}

/** The highest sub revision that a row holds. */
export const SUB_MAX = 2 ** 31 - 1;
/** The smallest slot, so that rows have consecutive numbers. */
const ROW_BYTES = 32;
const SUB_WORD = 6;
const LIST_WORD = 7;
