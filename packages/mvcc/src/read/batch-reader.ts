import { MvccError } from "../error.ts";
import { failedRead } from "../failed-read.ts";
import { limits } from "../limits.ts";
import type { WireRecords } from "../record/wire-records.ts";
import type { StoreState } from "../store-state.ts";
import type { Revision } from "../types.ts";

/**
 * Copies records into a batch, from the write buffer, a cache or the engine. This is how the records
 * of every list are read. If the engine has `getMany`, short records that are not in memory leave
 * gaps, which are filled together. So call `complete` before the batch is used, and before yielding.
 */
export class BatchReader {
  readonly #state: StoreState;
  readonly #batch: WireRecords;
  #gaps: Gap[] | undefined;

  constructor(state: StoreState, batch: WireRecords) {
    this.#state = state;
    this.#batch = batch;
  }

  /**
   * Appends the record of a put that the index names. The parameters are positional, since an object
   * for each record is what this class avoids.
   * @param expectedBytes see `WireRecords.append`
   * @throws as `RecordReader`
   */
  read(main: number, sub: number, length: number, expectedBytes: number): void {
    const { reader, records } = this.#state;
    const at = this.#batch.append(length, expectedBytes);
    const { block } = this.#batch;
    const held = reader.find(main, sub);
    if (held !== undefined) {
      if (held.end - held.start !== length) throw this.#wrongLength({ main, sub });
      held.bytes.copy(block, at, held.start, held.end);
    } else if (records.readsMany && length <= limits.engineBatchRecordBytesMax) {
      this.#gaps ??= [];
      const count = this.#gaps.push({ main, sub, length, block, at });
      if (count === limits.engineBatchRecords) this.complete();
    } else {
      const record = reader.fetch(main, sub);
      if (record.length !== length) throw this.#wrongLength({ main, sub });
      block.set(record, at);
    }
  }

  /** Fills the gaps. @throws as `RecordReader` */
  complete(): void {
    const gaps = this.#gaps;
    if (gaps === undefined) return;
    this.#gaps = undefined;
    const records = this.#state.reader.fetchAll(gaps);
    for (let i = 0; i < gaps.length; i++) {
      const gap = gaps[i]!;
      if (records[i]!.length !== gap.length) throw this.#wrongLength(gap);
      gap.block.set(records[i]!, gap.at);
    }
  }

  /** The response's length may have been sent, and a short record would leave old bytes in it. */
  #wrongLength({ main, sub }: Revision): MvccError {
    const text = `revision ${main}.${sub} is stored with another length than the index has`;
    return failedRead(this.#state.records, new MvccError("CORRUPT", text));
  }
}

interface Gap extends Revision {
  readonly length: number;
  readonly block: Buffer;
  readonly at: number;
}
