import { BUCKET_IDS } from "../common/bucket-id.js";
import { CommitThread } from "../common/commit-thread.js";
import { CHECKSUM_BYTES, compressSealed, writeSealed } from "../common/record-checksum.js";
import { yieldToEvents } from "../common/scan-batch.js";
import type { ValueForm } from "../compression/value-form.js";
import { COMPRESSED_AT_ONCE_BYTES } from "../limits.js";
import type { BackendStat, Op } from "../port.js";
import type { Store } from "./definition.js";
import type { WorkerData } from "./worker-data.js";

/** Where a store is written: here or in a thread. Answers with what the store says of its size. */
export interface Writer {
  write(ops: readonly Op[]): Promise<BackendStat | undefined>;
  compact(): Promise<BackendStat | undefined>;
  /** Waits for what was asked before. */
  close(): Promise<void>;
}

/** Of an engine whose `write` is asynchronous by itself. */
export function writerHere(store: Store, values: ValueForm): Writer {
  return {
    async write(ops) {
      await store.write(values === "zstd" ? await compressed(ops) : ops.map(sealed));
      return store.stat?.();
    },
    async compact() {
      await store.compact?.();
      return store.stat?.();
    },
    async close() {},
  };
}

/** The operation in memory of its own, with the checksum behind the value. */
function sealed({ bucket, key, value }: Op): Op & { readonly value: Buffer | undefined } {
  const ownKey = Buffer.from(key);
  if (value === undefined) return { bucket, key: ownKey, value };
  const stored = Buffer.allocUnsafe(value.length + CHECKSUM_BYTES);
  writeSealed(stored, 0, { bucket, key, value });
  return { bucket, key: ownKey, value: stored };
}

/** As `sealed`, with pauses. Each value is copied once more, since the engine may keep it. */
async function compressed(ops: readonly Op[]): Promise<Op[]> {
  const stored: Op[] = [];
  let bytes = 0;
  for (const op of ops) {
    const { bucket, key, value } = sealed(op);
    const short = value && Buffer.from(compressSealed(BUCKET_IDS[bucket], key, value));
    stored.push({ bucket, key, value: short });
    bytes += value?.length ?? 0;
    if (bytes < COMPRESSED_AT_ONCE_BYTES) continue;
    bytes = 0;
    await yieldToEvents();
  }
  return stored;
}

export type Work = "open" | "compact";

/** Of an engine whose `write` is synchronous. Resolves when the store is open there. */
export async function writerInThread(workerData: WorkerData): Promise<Writer> {
  const thread = new CommitThread<Work, BackendStat | undefined>({
    // The built file from both the sources and the build: a worker can't run TypeScript.
    script: new URL("../../dist/define/worker.js", import.meta.url),
    workerData,
    file: workerData.directory,
  });
  try {
    await thread.ask("open");
  } catch (error) {
    await thread.close();
    throw error;
  }
  return {
    write: (ops) => thread.commit(ops),
    compact: () => thread.ask("compact"),
    close: () => thread.close(),
  };
}
