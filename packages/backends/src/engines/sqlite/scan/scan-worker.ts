import { parentPort, workerData } from "node:worker_threads";
import { assert } from "@kvorum/base";
import { ReadAhead } from "../../../shared/prefetch/read-ahead.ts";
import { serveScans } from "../../../shared/scan/serve-scans.ts";
import { warnThrough } from "../../../shared/thread/messages.ts";
import { chunksOf } from "../../../snapshot/view-chunks.ts";
import { type Connection, openConnection } from "../connection.ts";
import { FileView } from "../format/file-view.ts";
import type { ViewParameters } from "../messages.ts";

/** The scan thread. Each view has its own connection here. */
assert(parentPort !== null, "this script runs in a worker thread");
const file: string = workerData.file;
const readAhead = new ReadAhead({ warn: warnThrough(parentPort) });
let asker: Connection | undefined;
serveScans(parentPort, { file, chunksOf }, (parameters) => {
  const { descriptor } = parameters as ViewParameters;
  asker ??= openConnection(file, { mayCreate: false });
  return new FileView({ file, descriptor, asker, readAhead });
});
