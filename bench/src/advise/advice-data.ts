import { BackendError, loadZstd } from "@kvorum/backends";
import { type LoadOptions, valueSizeOf } from "../load/load-options.ts";
import { createSource } from "../load/session.ts";
import { formatBytes } from "../report/format.ts";
import { snapshotDataset } from "../snapshot/snapshot-dataset.ts";
import { profileSnapshot, type Write } from "../snapshot/snapshot-profile.ts";
import type { Dataset } from "../workloads/kv/dataset.ts";

type Shape = Pick<LoadOptions, "keyCount" | "keyBytes" | "valueBytes">;

/** The data that advice is for: generated, or the user's. */
export interface AdviceData {
  /** For the report; it names no key, value or file. */
  readonly description: string;
  /** Follows the description, and says which puts are made; may be empty. */
  readonly writes: string;
  /** The sizes are the means of what is put. */
  readonly shape: Shape;
  /** Keys and values of the store, with its past revisions. */
  readonly storeBytes: number;
  /** The size of the largest put. */
  readonly putBytesMax: number;
  /** Some of the puts and of the stored values, to try compression on. */
  readonly examples: readonly Write[];
  /** Undefined for generated data. */
  readonly dataset: (() => Dataset) | undefined;
}

const EXAMPLES = 1_000;
/** How many generated values are sampled; they are all alike. */
const GENERATED_EXAMPLES = 20;

export function generatedData(load: Omit<LoadOptions, "endpoints">): AdviceData {
  const { keyCount, keyBytes, valueBytes, entropy } = load;
  const { keys, values } = createSource({ ...load, endpoints: [] });
  const examples = Array.from({ length: GENERATED_EXAMPLES }, (_, i) => {
    const value = Buffer.alloc(values.bytesOf(i));
    values.write(value, 0, value.length);
    return { key: keys.key(i), value };
  });
  const kind = entropy === 1 ? "random" : `${Math.round(entropy * 100)} % random`;
  return {
    description: `${keyCount.toLocaleString("en-US")} keys with ${kind} values of ${valueSizeOf(load)} bytes`,
    writes: "",
    shape: { keyCount, keyBytes, valueBytes },
    examples,
    dataset: undefined,
    storeBytes: keyCount * (keyBytes + valueBytes),
    putBytesMax: keyBytes + values.bytesMax,
  };
}

/** @throws BenchError "USAGE" */
export async function snapshotData(path: string, seed: number): Promise<AdviceData> {
  const profile = await profileSnapshot(path);
  const { keys, writes, recordBytes, weighedBy } = profile;
  const mean = (of: (write: Write) => number): number =>
    Math.round(writes.reduce((sum, write) => sum + of(write), 0) / writes.length);
  const shape = {
    keyCount: keys.length,
    keyBytes: mean(({ key }) => key.length),
    valueBytes: mean(({ value }) => value.length),
  };
  const every = Math.ceil(writes.length / EXAMPLES);
  return {
    description: `A snapshot of ${keys.length.toLocaleString("en-US")} keys, ${formatBytes(recordBytes)} with history`,
    writes: `; writes follow its ${weighedBy} and average ${formatBytes(shape.valueBytes)}`,
    shape,
    storeBytes: recordBytes,
    putBytesMax: writes.reduce(
      (max, { key, value }) => Math.max(max, key.length + value.length),
      0,
    ),
    examples: [...writes.filter((_, i) => i % every === 0), ...profile.stored],
    dataset: () => snapshotDataset(profile, seed),
  };
}

/** Engines leave smaller records, and those that shrink by less, as they are: docs/engines.md. */
const COMPRESSED = { bytesMin: 256, savingMin: 1 / 8 };

/** Whether `values=zstd` would make the data an eighth smaller. */
export function compresses(compressedShare: number): boolean {
  return compressedShare <= 1 - COMPRESSED.savingMin;
}

/**
 * The fraction of the data's size that is left with `values=zstd`.
 * @param warn told if this machine has no zstd, which counts as 1
 */
export function compressedShare({ examples }: AdviceData, warn: (message: string) => void): number {
  let [plain, stored] = [0, 0];
  try {
    for (const { key, value } of examples) {
      const bytes = key.length + value.length;
      plain += bytes;
      if (bytes < COMPRESSED.bytesMin) stored += bytes;
      else stored += Math.min(bytes, loadZstd().compress(Buffer.concat([key, value])).length);
    }
  } catch (error) {
    if (!(error instanceof BackendError)) throw error;
    warn(`values=zstd is left out: ${error.message}`);
    return 1;
  }
  return stored / plain;
}
