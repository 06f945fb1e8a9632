import { parentPort, workerData } from "node:worker_threads";
import { assert } from "@kvorum/base";
import type { BackendStat, Op } from "../port/port.ts";
import { BUCKET_NAMES } from "../shared/checksum/bucket-id.ts";
import { unpackOps } from "../shared/commit/packed-ops.ts";
import { serveCommits } from "../shared/commit/serve-commits.ts";
import { loadZstd } from "../shared/compression/load-zstd.ts";
import { toEngineError } from "../shared/errors/backend-errors.ts";
import type { Store } from "./definition.ts";
import { openInThread } from "./open-in-thread.ts";
import type { WorkerData } from "./worker-data.ts";
import type { Work } from "./writer.ts";

/** The worker thread that writes for a synchronous engine. It opens the store itself. */
const port = parentPort;
assert(port !== null, "this script runs in a worker thread");
const data: WorkerData = workerData;
const { directory, values, copiesWrites } = data;
// Load it now: a commit must not fail for lack of a file descriptor.
if (values === "zstd") loadZstd();

/** Set by the first request, "open". If that fails, no other is run. */
let store: Store | undefined;

serveCommits<Work, BackendStat | undefined>(port, directory, {
  async commit(packed) {
    await store!.write(opsOf(packed));
    return store!.stat?.();
  },
  async work(work) {
    if (work === "open") store = await openInThread(data);
    else await store!.compact?.();
    return store!.stat?.();
  },
  close: () => store?.close?.(),
  toError: toEngineError,
  keepsPacked: !copiesWrites,
});

/** Keys and values are slices of `packed`. */
function opsOf(packed: Buffer): Op[] {
  const ops: Op[] = [];
  unpackOps(packed, values, {
    put: (id, key, value) => ops.push({ bucket: BUCKET_NAMES[id]!, key, value }),
    delete: (id, key) => ops.push({ bucket: BUCKET_NAMES[id]!, key, value: undefined }),
  });
  return ops;
}
