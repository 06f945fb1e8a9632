import type { RawKeyValue } from "@kvorum/api";
import { limits } from "../limits.ts";
import { storedBytes } from "../record/revision-key.ts";
import { LARGE_BYTES } from "../record/slab.ts";
import type { StoreState } from "../store-state.ts";
import type { Revision } from "../types.ts";

/**
 * Collects records in the order of a response. If the engine has `getMany`, those that are not in
 * memory are read in batches. Their lengths are known without a read, so the caller can keep to a
 * budget meanwhile. It must call `complete` before it yields, since a compaction may delete them.
 */
export class RecordList {
  /** Bytes of the records that came from the engine, or will. */
  engineBytes = 0;
  readonly #state: StoreState;
  readonly #records: RawKeyValue[] = [];
  #missing: Missing[] = [];

  constructor(state: StoreState) {
    this.#state = state;
  }

  get length(): number {
    return this.#records.length;
  }

  /** Appends a record that the caller already has. */
  push(record: RawKeyValue): void {
    this.#records.push(record);
  }

  /**
   * Appends the record of a put that the index names.
   * @param isScan see `ValueCache`
   * @returns its length
   * @throws as `RecordReader.read`
   */
  add(main: number, sub: number, isScan: boolean): number {
    const { reader, records } = this.#state;
    let record = reader.find(main, sub, isScan);
    if (record === undefined) {
      const length = records.readsMany ? records.sizes.of(main, sub) - KEY_BYTES : 0;
      // The cache doesn't copy a large record, which would then keep its whole batch in memory.
      if (length > 0 && length <= LARGE_BYTES) {
        this.#addMissing({ main, sub, isScan, position: this.length });
        this.engineBytes += length;
        return length;
      }
      record = reader.readMissing(main, sub, isScan);
      this.engineBytes += record.length;
    }
    this.#records.push(record);
    return record.length;
  }

  /** Reads what is missing. @returns all records so far @throws as `RecordReader.read` */
  complete(): RawKeyValue[] {
    const missing = this.#missing;
    if (missing.length === 0) return this.#records;
    const read = this.#state.reader.readAllMissing(missing);
    for (let i = 0; i < missing.length; i++) this.#records[missing[i]!.position] = read[i]!;
    this.#missing = [];
    return this.#records;
  }

  #addMissing(missing: Missing): void {
    this.#records.push(UNREAD);
    if (this.#missing.push(missing) === limits.engineBatchRecords) this.complete();
  }
}

interface Missing extends Revision {
  readonly isScan: boolean;
  /** Its index in the list. */
  readonly position: number;
}

const KEY_BYTES = storedBytes(0, false);
/** Stands in for a missing record until its batch is read. */
const UNREAD = new Uint8Array(0);
