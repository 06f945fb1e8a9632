import { parentPort, workerData } from "node:worker_threads";
import { assert } from "@kvorum/base";
import { ReadAhead } from "../../../shared/prefetch/read-ahead.ts";
import { serveScans } from "../../../shared/scan/serve-scans.ts";
import { serveVerification } from "../../../shared/scan/serve-verification.ts";
import { warnThrough } from "../../../shared/thread/messages.ts";
import { chunksOf } from "../../../snapshot/view-chunks.ts";
import { FileView, type ViewParameters } from "../format/file-view.ts";
import { type Structure, verifyTables } from "../format/verify.ts";

/** What the thread is started with. */
export interface ScanThreadData {
  readonly file: string;
  /** What to verify, if anything. */
  readonly structure: Structure | undefined;
}

/** The thread that reads the file beside LMDB: scans, and the check after opening. */
const port = parentPort;
assert(port !== null, "this script runs in a worker thread");
const { file, structure } = workerData as ScanThreadData;
const readAhead = new ReadAhead({ warn: warnThrough(port) });
serveScans(
  port,
  { file, chunksOf },
  (parameters) => new FileView(parameters as ViewParameters, readAhead),
);
if (structure !== undefined) {
  // Commits wait for the check, and soon writes do.
  const urgent = new ReadAhead({ warn: warnThrough(port), isUrgent: true });
  serveVerification(port, file, { steps: verifyTables(file, structure, urgent) });
}
