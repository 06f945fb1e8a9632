import type { RawKeyValue, RawList } from "@kvorum/api";
import type { FoundRevision } from "../key-index/found-revision.ts";
import type { KeyLeaf } from "../key-index/packed/key-leaf.ts";
import { limits } from "../limits.ts";
import type { BlockPool } from "../record/block-pool.ts";
import { sizeOfIndexedKey, writeIndexedKey } from "../record/key-value.ts";
import { fieldBytes, WireRecords } from "../record/wire-records.ts";
import { chargeBudget, type ResponseBudget } from "./response-budget.ts";

/** The KeyValues of a keys_only response. They are complete, and no longer depend on the store. */
export class BareList implements RawList {
  count = 0;
  listBytes = 0;
  readyBytes = 0;
  heldBytes = 0;
  readonly #pool: BlockPool;
  readonly #budget: ResponseBudget;
  /** The first has what fits the budget, and may be empty. */
  readonly #batches: WireRecords[];

  constructor(pool: BlockPool, budget: ResponseBudget) {
    this.#pool = pool;
    this.#budget = budget;
    this.#batches = [new WireRecords(pool)];
  }

  add(record: RawKeyValue): void {
    const batch = this.#batchFor(record.length);
    const at = batch.append(record.length, this.listBytes);
    batch.block.set(record, at);
  }

  /** Adds the KeyValue that the index has for a key. */
  addIndexed(leaf: KeyLeaf, place: number, found: FoundRevision): void {
    const length = sizeOfIndexedKey(leaf, place, found);
    const batch = this.#batchFor(length);
    const at = batch.append(length, this.listBytes);
    writeIndexedKey(leaf, place, found, batch.block, at);
  }

  takeReady(): WireRecords {
    this.readyBytes = 0;
    return this.#batches.shift()!;
  }

  keep(): () => void {
    return () => {};
  }

  *batches(): Generator<WireRecords, void, void> {
    for (const batch of this.#batches.splice(0)) if (batch.count > 0) yield batch;
  }

  #batchFor(length: number): WireRecords {
    const batches = this.#batches;
    const bytes = fieldBytes(length);
    this.count++;
    this.listBytes += bytes;
    if (this.#budget.bytesLeft > 0) {
      chargeBudget(this.#budget, bytes);
      this.readyBytes += bytes;
    } else {
      const isFull = this.heldBytes === 0 || batches.at(-1)!.length + bytes > limits.batchBytes;
      if (isFull) batches.push(new WireRecords(this.#pool));
      this.heldBytes += bytes;
    }
    return batches.at(-1)!;
  }
}
