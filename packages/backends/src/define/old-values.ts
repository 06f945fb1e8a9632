import { bytesToLatin1, compareBytes, equalBytes, latin1ToBytes } from "@kvorum/base";
import type { Bucket, ScanBatch } from "../port/port.ts";
import { SCAN_BATCH_BYTES_MAX, SCAN_BATCH_RECORDS_MAX } from "../shared/limits.ts";
import { ScanBatchBuilder } from "../shared/scan/scan-batch.ts";
import { createSortedRecords, type SortedRecords } from "../shared/scan/sorted-records.ts";
import type { StoredRange } from "./definition.ts";
import type { Part } from "./stored-records.ts";

/** A key and its value in the view; undefined if the key did not exist. */
type Change = readonly [key: Buffer, value: Uint8Array | undefined];

/**
 * A view's undo records: the value of each key before its first later write, or undefined if the
 * key did not exist. Applying them to the live store's records gives the view's records.
 *
 *     store now   a1    c7 d1        old values  b2, c3, d: none
 *     the view    a1 b2 c3
 */
export class OldValues {
  readonly #buckets = new Map<Bucket, SortedRecords<Uint8Array | undefined>>();

  has(bucket: Bucket, key: string): boolean {
    return this.#buckets.get(bucket)?.has(key) ?? false;
  }

  keep(bucket: Bucket, key: string, value: Uint8Array | undefined): void {
    let records = this.#buckets.get(bucket);
    if (records === undefined) {
      records = createSortedRecords();
      this.#buckets.set(bucket, records);
    }
    records.set(key, value);
  }

  /**
   * The view's records for the span that `now` covers; only the first ones if much has changed.
   * @param now read from the start of the range; every write that it may show was recorded here
   */
  restore(
    bucket: Bucket,
    range: StoredRange,
    now: Part,
  ): { readonly batches: readonly ScanBatch[]; readonly next: Buffer | undefined } {
    const { changes, next = now.next } = this.#changes(bucket, range, now.next ?? range.end);
    const { keys, values } = now.batch;
    if (changes.length === 0) return { batches: keys.length === 0 ? [] : [now.batch], next };
    const batches: ScanBatch[] = [];
    const builder = new ScanBatchBuilder();
    const add = (key: Uint8Array, value: Uint8Array): void => {
      builder.add(key, value);
      if (builder.full) batches.push(builder.take());
    };
    let at = 0;
    const addBelow = (bound: Uint8Array): void => {
      for (; at < keys.length && compareBytes(keys[at]!, bound) < 0; at++) {
        add(keys[at]!, values[at]!);
      }
    };
    for (const [key, value] of changes) {
      addBelow(key);
      if (at < keys.length && equalBytes(keys[at]!, key)) at++;
      if (value !== undefined) add(key, value);
    }
    addBelow(next ?? range.end);
    if (!builder.empty) batches.push(builder.take());
    return { batches, next };
  }

  /** The changes before `end`, at most one batch of them; `next` is where to continue. */
  #changes(
    bucket: Bucket,
    { start }: StoredRange,
    end: Buffer,
  ): { readonly changes: readonly Change[]; readonly next?: Buffer } {
    const records = this.#buckets.get(bucket);
    const changes: Change[] = [];
    if (records === undefined) return { changes };
    const endText = bytesToLatin1(end);
    let bytes = 0;
    for (const [key, value] of records.entries(bytesToLatin1(start))) {
      if (key >= endText) break;
      if (changes.length >= SCAN_BATCH_RECORDS_MAX || bytes >= SCAN_BATCH_BYTES_MAX) {
        return { changes, next: latin1ToBytes(key) };
      }
      changes.push([latin1ToBytes(key), value]);
      bytes += key.length + (value?.length ?? 0);
    }
    return { changes };
  }
}
