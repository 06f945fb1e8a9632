import { type MessagePort, parentPort, workerData } from "node:worker_threads";
import { asBuffer, assert } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import type { Bucket } from "../../../port/port.ts";
import { serveCommits } from "../../../shared/commit/serve-commits.ts";
import { loadZstd } from "../../../shared/compression/load-zstd.ts";
import { warnOfUnusedSpace } from "../../../shared/errors/unused-space.ts";
import { serveScans } from "../../../shared/scan/serve-scans.ts";
import { serveVerification } from "../../../shared/scan/serve-verification.ts";
import { warnThrough } from "../../../shared/thread/messages.ts";
import { chunksOf } from "../../../snapshot/view-chunks.ts";
import { boundsOfParts } from "../defragment.ts";
import { backlogOf, CommitThrottle } from "../format/backlog.ts";
import { Manifest } from "../format/manifest.ts";
import { StoreFiles } from "../format/store-files.ts";
import { unusedShare } from "../format/unused-share.ts";
import { LAST_KEY } from "../key-codec.ts";
import { LEVELDB_VERIFY_SLEEP_RATIO } from "../limits.ts";
import { LogNames } from "../log-names.ts";
import { openStore } from "../open-store.ts";
import { holdFiles } from "../recovery/held-files.ts";
import type { LinkedTables } from "../recovery/table-links.ts";
import { UnverifiedTables } from "../recovery/unverified-tables.ts";
import { BatchWriter } from "./batch-writer.ts";
import type { Results, StoreThreadData, Work } from "./messages.ts";
import { StoreView, type TableVerification } from "./store-view.ts";

/**
 * The worker thread for commits and scans, both of which cost some microseconds per record. It
 * shares the LevelDB that the store has opened.
 */
const port = parentPort;
assert(port !== null, "this script runs in a worker thread");
const { directory, location, values, unverified } = workerData as StoreThreadData;
// Load it now: a commit must not fail for lack of a file descriptor.
if (values === "zstd") loadZstd();
const store = await openStore(location);
const manifest = Manifest.open(directory);
assert(manifest !== undefined, "an open store has a manifest");
/** Each commit changes the last key, too; `defragment` says why. */
let isSpanning = false;
const throttle = new CommitThrottle(nodeClock);
const writer = new BatchWriter(store, values);
const logNames = await LogNames.open(directory);

/** Undefined when all tables are verified. */
let verification = unverified && startVerification(port, unverified);

const queue = serveCommits<Work, unknown>(port, directory, {
  commit: write,
  work,
  close,
  // A failed query, say for lack of a descriptor, has changed nothing.
  survives: (_work, { code }) => code !== "CORRUPT",
});

// A view is opened only while no commit is in flight; see `holdFiles`.
serveScans(port, { file: directory, chunksOf }, () =>
  queue.run(async () => {
    const held = await holdFiles(store, { directory, manifest, onRemovalError });
    return new StoreView(directory, new StoreFiles(directory, held), verification);
  }),
);

function onRemovalError(error: unknown): void {
  warnOfUnusedSpace(warnThrough(port!), error);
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

function work(request: Work): Results[Work["kind"]] {
  switch (request.kind) {
    case "span":
      isSpanning = request.isOn;
      return;
    case "cut":
      return boundsOfParts(manifest!.read(), request.partBytes);
    case "backlog":
      return backlogOf(manifest!.read());
    case "tables":
      return [...manifest!.read().tables.values()];
    case "unused":
      return unusedIn(request);
  }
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

/** @returns the milliseconds by which the throttle has delayed the commit */
async function write(packed: Buffer): Promise<number> {
  // Read the manifest as it grows, so that a view need not read all of it at once.
  const live = manifest!.read();
  const pauseMs = throttle.admit(packed.length, live);
  if (pauseMs > 0) await new Promise<void>((resolve) => nodeClock.after(pauseMs, resolve));
  await logNames.durably(() => writer.write(packed, isSpanning ? LAST_KEY : undefined));
  return pauseMs;
}
