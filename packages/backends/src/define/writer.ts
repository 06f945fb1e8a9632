import type { BackendStat, Op } from "../port/port.ts";
import { BUCKET_IDS } from "../shared/checksum/bucket-id.ts";
import { CHECKSUM_BYTES, compressSealed, writeSealed } from "../shared/checksum/record-checksum.ts";
import { CommitThread } from "../shared/commit/commit-thread.ts";
import type { ValueEncoding } from "../shared/compression/value-encoding.ts";
import { yieldToEvents } from "../shared/scan/scan-batch.ts";
import { EngineThread } from "../shared/thread/engine-thread.ts";
import type { Store } from "./definition.ts";
import { COMPRESSED_AT_ONCE_BYTES } from "./limits.ts";
import type { WorkerData } from "./worker-data.ts";

/** Writes to a store, in this thread or a worker. Each call returns the store's `stat`, if any. */
export interface Writer {
  write(ops: readonly Op[]): Promise<BackendStat | undefined>;
  compact(): Promise<BackendStat | undefined>;
  /** Waits for earlier requests. */
  close(): Promise<void>;
}

/** The writer for an engine whose `write` is asynchronous. */
export function writerHere(store: Store, values: ValueEncoding): Writer {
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

/** Copies the operation, and appends the checksum to its value. */
function sealed({ bucket, key, value }: Op): Op & { readonly value: Buffer | undefined } {
  const ownKey = Buffer.from(key);
  if (value === undefined) return { bucket, key: ownKey, value };
  const stored = Buffer.allocUnsafe(value.length + CHECKSUM_BYTES);
  writeSealed(stored, 0, { bucket, key, value });
  return { bucket, key: ownKey, value: stored };
}

/** Seals and compresses, yielding at times. Copies each value again: the engine may keep it. */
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

/**
 * The writer for an engine whose `write` is synchronous. Resolves once the worker has the store
 * open.
 */
export async function writerInThread(workerData: WorkerData): Promise<Writer> {
  const worker = new EngineThread({
    script: new URL("./worker.ts", import.meta.url),
    workerData,
    module: workerData.module,
    file: workerData.directory,
  });
  const thread = new CommitThread<Work, BackendStat | undefined>(worker);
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
