import { nodeClock } from "@kvorum/base/node";
import type { LoadOptions } from "../load/load-options.ts";
import type { LoadResult } from "../load/load-result.ts";
import { createObjects } from "../objects/object-writes.ts";
import type { StoredObjects } from "../objects/stored-objects.ts";
import { runObjectLoad } from "./object-load.ts";
import type { Phase } from "./phase.ts";

/**
 * Bytes of objects that one transaction creates while the store is filled: a pod, or several small
 * objects. Larger transactions save etcd a third of its processor time and Kvorum none, and the
 * thousands of log entries that a member keeps would then take up most of its memory.
 */
const TRANSACTION_BYTES = 8 * 1024;
/**
 * The wait before disk usage is measured: up to 64 MiB of acknowledged writes are only in the log.
 */
const COMMIT_WAIT_MS = 2_000;

/** Creates objects until the store has its size; the rate is their bytes a second. */
export const FILL: Phase = {
  name: "fill",
  title: "fill the store, at least 8 KiB a transaction",
  async run({ load, objects, sizeBytes }) {
    const result = await fillStore(objects, { load, sizeBytes });
    await new Promise<void>((resolve) => nodeClock.after(COMMIT_WAIT_MS, resolve));
    const { live, liveBytes } = objects;
    return {
      ...result,
      unit: "bytes",
      count: liveBytes,
      total: liveBytes,
      ratePerSecond: liveBytes / result.seconds,
      figures: { objects: live, dataBytes: liveBytes, objectsPerSecond: live / result.seconds },
    };
  },
};

/** Creates objects until there are `sizeBytes` of them. */
export function fillStore(
  objects: StoredObjects,
  { load, sizeBytes }: { readonly load: LoadOptions; readonly sizeBytes: number },
): Promise<LoadResult> {
  return runObjectLoad({
    load,
    choose: () => createObjects(objects, TRANSACTION_BYTES),
    goesOn: () => objects.createdBytes < sizeBytes,
  });
}
