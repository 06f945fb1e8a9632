import { join } from "node:path";
import { lstat, readdir, stat } from "@kvorum/base/node";
import { MEASURE_BYTES } from "../limits.ts";

/** The estimate may be off by the store's size divided by this. */
const MEASURE_PARTS = 32;

export interface Measurement {
  /** Measures the files. */
  measure(): Promise<number>;
  /** Called after the last measurement. */
  close?(): void;
}

/**
 * A cheap estimate of a store's size: the last measurement plus what was committed since.
 * Compaction changes the size, so it is measured again in the background after every few megabytes
 * or, in a large store, after a fixed fraction of its size.
 */
export class EstimatedSize {
  readonly #measurement: Measurement;
  #measuredBytes = 0;
  #grownBytes = 0;
  #measuring: Promise<void> | undefined;

  constructor(measurement: Measurement) {
    this.#measurement = measurement;
  }

  get bytes(): number {
    return this.#measuredBytes + this.#grownBytes;
  }

  /** Counts a commit, and starts a measurement once enough bytes have accumulated. */
  grow(bytes: number): void {
    this.#grownBytes += bytes;
    // A measurement stats every file, so a large store, where it matters less, has fewer.
    const enough = Math.max(MEASURE_BYTES, this.#measuredBytes / MEASURE_PARTS);
    if (this.#grownBytes < enough || this.#measuring !== undefined) return;
    // A failure leaves the estimate; the next commit tries again.
    void this.measure().catch(() => {});
  }

  measure(): Promise<void> {
    this.#measuring ??= this.#measure().finally(() => {
      this.#measuring = undefined;
    });
    return this.#measuring;
  }

  /** Resolves when no measurement is in flight. */
  async settled(): Promise<void> {
    await this.#measuring?.catch(() => {});
  }

  /** Measures no more. */
  async close(): Promise<void> {
    await this.settled();
    this.#measurement.close?.();
  }

  async #measure(): Promise<void> {
    const counted = this.#grownBytes;
    this.#measuredBytes = await this.#measurement.measure();
    this.#grownBytes -= counted;
  }
}

/** The total size of a directory's files, except those whose names match `except`. */
export async function filesBytes(directory: string, except?: RegExp): Promise<number> {
  let total = 0;
  for (const name of await readdir(directory)) {
    if (except?.test(name)) continue;
    total += await stat(join(directory, name)).then(({ size }) => size, zeroIfRemoved);
  }
  return total;
}

/** Like `filesBytes`, recursively. Skips directories whose names begin with `except`. */
export async function treeBytes(directory: string, except: string): Promise<number> {
  let total = await filesBytes(directory);
  for (const name of await readdir(directory)) {
    if (name.startsWith(except)) continue;
    const path = join(directory, name);
    total += await lstat(path)
      .then((found) => (found.isDirectory() ? treeBytes(path, except) : 0))
      .catch(zeroIfRemoved);
  }
  return total;
}

/** The engine may remove files at any time. */
function zeroIfRemoved(error: unknown): number {
  if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
  return 0;
}
