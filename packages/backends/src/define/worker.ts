import { parentPort, workerData } from "node:worker_threads";
import { assert } from "@kvorum/base";
import { BUCKET_NAMES } from "../checksum/bucket-id.js";
import type { CommitAnswer, CommitRequest } from "../commit/commit-messages.js";
import { unpackOps } from "../commit/packed-ops.js";
import { loadZstd } from "../compression/load-zstd.js";
import { toEngineError } from "../errors/backend-errors.js";
import { sentError } from "../errors/sent-error.js";
import type { BackendError, BackendStat, Op } from "../port.js";
import type { Store } from "./definition.js";
import { openInThread } from "./open-in-thread.js";
import type { WorkerData } from "./worker-data.js";
import type { Work } from "./writer.js";

/** The worker thread that writes for a synchronous engine. It opens the store itself. */
const port = parentPort;
assert(port !== null, "this script runs in a worker thread");
const data: WorkerData = workerData;
const { directory, values, copiesWrites } = data;
// Load it now: a commit must not fail for lack of a file descriptor.
if (values === "zstd") loadZstd();

type Request = CommitRequest<Work>;

let store: Store | undefined;
/** After the first error, later requests fail with it too: they were sent before it was known. */
let failure: BackendError | undefined;
let queue = Promise.resolve();

port.on("message", (request: Request) => {
  queue = queue.then(() => answer(request));
});

async function answer(request: Request): Promise<void> {
  const { id } = request;
  try {
    if (request.kind === "close") {
      await store?.close?.();
      send({ id, closed: true });
      port!.close();
      return;
    }
    if (failure !== undefined) throw failure;
    store ??= await openInThread(data);
    if (request.kind === "commit") {
      await store.write(opsOf(Buffer.from(request.packed, 0, request.length)));
    } else if (request.work === "compact") {
      await store.compact?.();
    }
    const result = store.stat?.();
    if (request.kind === "commit" && copiesWrites) {
      send({ id, result, packed: request.packed }, [request.packed]);
    } else send({ id, result });
  } catch (error) {
    failure ??= toEngineError(error, directory);
    send({ id, error: sentError(failure, directory) });
  }
}

function send(message: CommitAnswer<BackendStat | undefined>, transfer: ArrayBuffer[] = []): void {
  port!.postMessage(message, transfer);
}

/** Keys and values are slices of `packed`. */
function opsOf(packed: Buffer): Op[] {
  const ops: Op[] = [];
  unpackOps(packed, values, {
    put: (id, key, value) => ops.push({ bucket: BUCKET_NAMES[id]!, key, value }),
    delete: (id, key) => ops.push({ bucket: BUCKET_NAMES[id]!, key, value: undefined }),
  });
  return ops;
}
