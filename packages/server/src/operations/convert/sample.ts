import type { Bucket, PackedRecords, ScanBatch } from "@kvorum/backends";
import { SAMPLE_BYTES_MAX, SAMPLE_RUN_BYTES, SAMPLE_RUNS_MIN } from "./limits.ts";

/** Consecutive records of one bucket, in memory of their own. */
export interface SampledRun extends ScanBatch {
  readonly bucket: Bucket;
  /** The total size of the keys and values. */
  readonly bytes: number;
}

/**
 * An evenly spaced sample of a store whose size is not known in advance. It keeps every n-th run of
 * records; when it is full, it drops every second one and doubles n. A small store is kept whole.
 */
export class RecordSample {
  readonly #bytesMax: number;
  #runs: SampledRun[] = [];
  #bytes = 0;
  #stride = 1;
  #runsSeen = 0;

  constructor(bytesMax = SAMPLE_BYTES_MAX) {
    this.#bytesMax = bytesMax;
  }

  /** In the order of the store. */
  get runs(): readonly SampledRun[] {
    return this.#runs;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Offers the next records of the store. */
  add(bucket: Bucket, records: PackedRecords): void {
    const { count, bounds } = records;
    for (let start = 0, end = 0; start < count; start = end) {
      let bytes = 0;
      for (; end < count && bytes < SAMPLE_RUN_BYTES; end++) {
        bytes += bounds[3 * end + 2]! - bounds[3 * end]!;
      }
      if (this.#runsSeen++ % this.#stride !== 0) continue;
      this.#runs.push({ bucket, bytes, ...copyOf(records, { start, end, bytes }) });
      this.#bytes += bytes;
      if (this.#bytes > this.#bytesMax && this.#runs.length > SAMPLE_RUNS_MIN) this.#halve();
    }
  }

  #halve(): void {
    this.#stride *= 2;
    this.#runs = this.#runs.filter((_, i) => i % 2 === 0);
    this.#bytes = this.#runs.reduce((sum, run) => sum + run.bytes, 0);
  }
}

function copyOf(
  { bytes: source, bounds }: PackedRecords,
  { start, end, bytes }: Readonly<Record<"start" | "end" | "bytes", number>>,
): ScanBatch {
  const memory = new Uint8Array(bytes);
  const keys: Uint8Array[] = [];
  const values: Uint8Array[] = [];
  for (let i = start, at = 0; i < end; i++) {
    const record = source.subarray(bounds[3 * i], bounds[3 * i + 2]);
    const valueAt = at + bounds[3 * i + 1]! - bounds[3 * i]!;
    memory.set(record, at);
    keys.push(memory.subarray(at, valueAt));
    at += record.length;
    values.push(memory.subarray(valueAt, at));
  }
  return { keys, values };
}
