import { assert } from "@kvorum/base";
import type { FoundRevision } from "../found-revision.js";
import { asInteger } from "./as-integer.js";
import { BLOCK_UNITS, blockNumberOf, NO_SLOT, offsetOf, SlotPool } from "./slot-pool.js";

/**
 * The newest revision and the lease of keys, in numbered rows outside the heap:
 *
 *     | main (8) | created (8) | version (8) | sub (4) | slot in `KeyHistories`, if any (4) |
 */
export class KeyRows {
  readonly #pool = new SlotPool();
  /** By the number of the rows' block; made with its first lease. */
  readonly #leases: (BigInt64Array | undefined)[] = [];
  /** By the same number: how many of its rows have a history. */
  readonly #historyCounts: number[] = [];

  /** Every row is below this. */
  get end(): number {
    return this.#pool.end;
  }

  /** A row without a history or a lease, for the caller to `write`. */
  add(): number {
    return this.#pool.take(ROW_BYTES);
  }

  /** The row must have no history and no lease. */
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
    assert(sub === (sub | 0), "a revision has fewer than 2^31 changes");
    const { numbers, words } = this.#pool.memoryOf(row);
    const at = offsetOf(row) >> 3;
    numbers[at] = main;
    numbers[at + 1] = created;
    numbers[at + 2] = version;
    words[2 * at + SUB_WORD] = sub;
  }

  /** `NO_SLOT` is "none". */
  historyOf(row: number): number {
    return this.#pool.memoryOf(row).words[(offsetOf(row) >> 2) + HISTORY_WORD]!;
  }

  setHistory(row: number, history: number): void {
    const before = this.historyOf(row);
    if (history === before) return;
    const block = blockNumberOf(row);
    const added = Number(history !== NO_SLOT) - Number(before !== NO_SLOT);
    this.#historyCounts[block] = (this.#historyCounts[block] ?? 0) + added;
    this.#pool.memoryOf(row).words[(offsetOf(row) >> 2) + HISTORY_WORD] = history;
  }

  /** The first row from `from` on that has a history, or else `end`. */
  nextWithHistory(from: number): number {
    const { end } = this;
    for (let row = from; row < end; ) {
      const block = blockNumberOf(row);
      const blockEnd = (block + 1) * BLOCK_UNITS;
      if (!this.#historyCounts[block]) row = blockEnd;
      for (; row < blockEnd; row++) if (this.historyOf(row) !== NO_SLOT) return row;
    }
    return end;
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

/** The smallest slot, so that rows have consecutive numbers. */
const ROW_BYTES = 32;
const SUB_WORD = 6;
const HISTORY_WORD = 7;
