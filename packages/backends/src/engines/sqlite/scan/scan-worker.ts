import { parentPort, workerData } from "node:worker_threads";
import { assert } from "@kvorum/base";
import { ReadAhead } from "../../../shared/prefetch/read-ahead.js";
import { serveScans } from "../../../shared/scan/serve-scans.js";
import { warnThrough } from "../../../shared/thread/messages.js";
import { chunksOf } from "../../../snapshot/view-chunks.js";
import { type Connection, openConnection } from "../connection.js";
import { FileView } from "../format/file-view.js";
import type { ViewParameters } from "../messages.js";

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
