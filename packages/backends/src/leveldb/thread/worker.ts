import { type MessagePort, parentPort, workerData } from "node:worker_threads";
import { asBuffer, assert } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { loadZstd } from "../../compression/load-zstd.js";
import { type SentError, sentError } from "../../errors/sent-error.js";
import { LEVELDB_VERIFY_SLEEP_RATIO } from "../../limits.js";
import type { Bucket } from "../../port.js";
import { serveScans } from "../../scan/serve-scans.js";
import { serveVerification } from "../../scan/serve-verification.js";
import { boundsOfParts } from "../defragment.js";
import { type Backlog, backlogOf, CommitThrottle } from "../format/backlog.js";
import { Manifest } from "../format/manifest.js";
import { StoreFiles } from "../format/store-files.js";
import { unusedShare } from "../format/unused-share.js";
import type { LiveTable } from "../format/version-edit.js";
import { LAST_KEY } from "../key-codec.js";
import { LogNames } from "../log-names.js";
import { openStore } from "../open-store.js";
import { holdFiles } from "../repair/held-files.js";
import type { LinkedTables } from "../repair/table-links.js";
import { UnverifiedTables } from "../repair/unverified-tables.js";
import { BatchWriter } from "./batch-writer.js";
import type { StoreThreadData, ThreadAnswer, ThreadRequest, UnusedSpace } from "./messages.js";
import { StoreView, type TableVerification } from "./store-view.js";

/** The worker thread for commits and scans. It shares the LevelDB that the store has opened. */
const port = parentPort;
assert(port !== null, "this script runs in a worker thread");
const { directory, values, unverified } = workerData as StoreThreadData;
// Load it now: a commit must not fail for lack of a file descriptor.
if (values === "zstd") loadZstd();
const store = await openStore(directory);
const manifest = Manifest.open(directory);
assert(manifest !== undefined, "an open store has a manifest");
/** All other requests go to `serveScans`. */
const OWN_REQUESTS: ReadonlySet<ThreadRequest["kind"]> = new Set([
  "commit",
  "span",
  "cut",
  "backlog",
  "tables",
  "unused",
  "closeStore",
]);
/**
 * Set by the first failed commit, or by corruption. Later requests fail with it too: they were sent
 * before it was known.
 */
let failure: SentError | undefined;
/**
 * Requests run one at a time: LevelDB does not order two asynchronous writes, and a view is made
 * only while none is in flight.
 */
let last: Promise<unknown> = Promise.resolve();
/** Each commit changes the last key, too; `defragment` says why. */
let isSpanning = false;
const throttle = new CommitThrottle(nodeClock);
const writer = new BatchWriter(store, values);
const logNames = await LogNames.open(directory);

/** Undefined when all tables are verified. */
let verification = unverified && startVerification(port, unverified);

serveScans(port, directory, () => {
  const view = last.then(async () => {
    const held = await holdFiles(store, { directory, manifest, onRemovalError });
    return new StoreView(directory, new StoreFiles(directory, held), verification);
  });
  last = view.catch(() => {});
  return view;
});

port.on("message", (request: ThreadRequest) => {
  if (!OWN_REQUESTS.has(request.kind)) return;
  last = last.then(() => answer(request));
});

function onRemovalError(error: unknown): void {
  port!.postMessage({
    kind: "unusedSpace",
    error: sentError(error, directory),
  } satisfies UnusedSpace);
}

function startVerification(to: MessagePort, linked: LinkedTables): TableVerification {
  const tables = new UnverifiedTables(directory, linked);
  const served = serveVerification(to, directory, {
    steps: verifySteps(tables),
    restRatio: LEVELDB_VERIFY_SLEEP_RATIO,
  });
  return { tables, ...served };
}

function* verifySteps(tables: UnverifiedTables): Generator<string | undefined, void> {
  // Each step may ask for thousands of tables, so the manifest is read once for all of them.
  let live = manifest!.read();
  for (const step of tables.steps((number) => live.tables.has(number))) {
    yield step;
    live = manifest!.read();
  }
  verification = undefined;
  yield "key" satisfies Bucket;
}

async function answer(request: ThreadRequest): Promise<void> {
  const packed = request.kind === "commit" ? request.packed : undefined;
  let bounds: Buffer[] | undefined;
  let unusedFraction: number | undefined;
  let backlog: Backlog | undefined;
  let tables: LiveTable[] | undefined;
  let error: SentError | undefined;
  try {
    if (request.kind === "span") isSpanning = request.isOn;
    else if (request.kind === "cut") bounds = boundsOfParts(manifest!.read(), request.partBytes);
    else if (request.kind === "backlog") backlog = backlogOf(manifest!.read());
    else if (request.kind === "tables") tables = [...manifest!.read().tables.values()];
    else if (request.kind === "unused") unusedFraction = unusedIn(request);
    else if (request.kind === "closeStore") await close();
    else if (failure === undefined) await write(Buffer.from(request.packed, 0, request.length));
  } catch (cause) {
    error = sentError(cause, directory);
    // A failed query, say for lack of a descriptor, has changed nothing.
    if (request.kind === "commit" || error.code === "CORRUPT") failure ??= error;
  }
  const answered = {
    packed,
    bounds,
    unusedShare: unusedFraction,
    backlog,
    tables,
    error: failure ?? error,
  };
  const message: ThreadAnswer = { kind: "done", id: request.id, ...answered };
  port!.postMessage(message, packed === undefined ? [] : [packed]);
}

function unusedIn({ gte, lt }: { readonly gte: Uint8Array; readonly lt: Uint8Array }): number {
  const tables = manifest!.read().tables.values();
  return unusedShare(store, { directory, tables }, { gte: asBuffer(gte), lt: asBuffer(lt) });
}

async function close(): Promise<void> {
  manifest!.close();
  await logNames.close();
  await store.close();
}

async function write(packed: Buffer): Promise<void> {
  // Read the manifest as it grows, so that a view need not read all of it at once.
  const live = manifest!.read();
  const pauseMs = throttle.admit(packed.length, live);
  if (pauseMs > 0) await new Promise<void>((resolve) => nodeClock.after(pauseMs, resolve));
  await logNames.durably(() => writer.write(packed, isSpanning ? LAST_KEY : undefined));
}
