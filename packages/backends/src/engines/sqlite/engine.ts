import { closeSync, existsSync, openSync } from "node:fs";
import { join } from "node:path";
import type { FastEngine, FillingStore } from "../../port/fast-paths.ts";
import type { Backend, OpenOptions } from "../../port/port.ts";
import { CommitThread } from "../../shared/commit/commit-thread.ts";
import { UnsyncedStore } from "../../shared/commit/unsynced-store.ts";
import { toBackendError } from "../../shared/errors/backend-errors.ts";
import { pagedEngine } from "../../shared/lifecycle/paged-engine.ts";
import { prepareDirectory, syncDirectory } from "../../shared/os/directory.ts";
import { explainWrite } from "../../shared/os/write-error.ts";
import { LazyScanThread } from "../../shared/scan/lazy-scan-thread.ts";
import { EngineThread } from "../../shared/thread/engine-thread.ts";
import { CAPABILITIES, SqliteBackend } from "./backend.ts";
import { type Connection, openReadingConnection } from "./connection.ts";
import { checkVersion } from "./format/check-version.ts";
import { remainsOfFile } from "./format/remains.ts";
import type { Committer, WriterData } from "./messages.ts";
import { recoverFile } from "./recovery/recover-file.ts";
import { type SqliteSettings, settingsOf } from "./settings.ts";

/**
 * SQLite: one file that every tool can open. This file opens a store; `backend.ts` has its `get`,
 * `commit` and `view`.
 */
export const engine: FastEngine = pagedEngine({
  name: "sqlite",
  capabilities: CAPABILITIES,
  // Large values are stored apart from their keys; `prepareTables` migrates older stores.
  formatVersion: 2,
  byLibrary: () => import("./by-library.ts"),
  settingsOf,
  open,
  openToFill,
  openRemains: async (directory) => remainsOfFile(join(directory, FILE)),
});

const FILE = "data.sqlite";

/** @throws BackendError "ENGINE" if the file is not in the known format */
async function open({ directory, warn }: OpenOptions, settings: SqliteSettings): Promise<Backend> {
  const file = join(directory, FILE);
  let committer: Committer | undefined;
  const scans = new LazyScanThread(() => startScanThread(file, warn));
  let descriptor: number | undefined;
  let connection: Connection | undefined;
  try {
    await prepareDirectory(directory);
    const isNew = !existsSync(file);
    checkVersion(file);
    await recoverFile(file);
    const thread = new EngineThread({
      script: new URL("./commit/commit-worker.ts", import.meta.url),
      workerData: { file, ...settings } satisfies WriterData,
      file,
      warn,
    });
    committer = new CommitThread(thread);
    // An existing store is scanned right after opening, so start the thread now.
    if (!isNew) scans.get();
    // The worker creates the tables before it responds.
    const stat = await committer.ask("open");
    await syncDirectory(directory);
    descriptor = openSync(file, "r");
    const parts = { file, descriptor, committer, scans, stat, warn };
    connection = openReadingConnection(file);
    return new SqliteBackend({ ...parts, connection });
  } catch (error) {
    await scans.started?.terminate();
    connection?.close();
    await committer?.close();
    if (descriptor !== undefined) closeSync(descriptor);
    throw await explainWrite(error, { file, directory, bytes: 0 });
  }
}

/** Opens a store for bulk loading, without a WAL, which would write each page twice. */
async function openToFill(
  { directory }: OpenOptions,
  settings: SqliteSettings,
): Promise<FillingStore> {
  await prepareDirectory(directory).catch((error: unknown) => {
    throw toBackendError(error, directory);
  });
  const file = join(directory, FILE);
  const worker = new EngineThread({
    script: new URL("./commit/fill-worker.ts", import.meta.url),
    workerData: { file, ...settings } satisfies WriterData,
    file,
  });
  const thread = new CommitThread<"open", undefined>(worker);
  return UnsyncedStore.create({ file, thread, created: thread.ask("open") });
}

function startScanThread(file: string, warn: OpenOptions["warn"]): EngineThread {
  return new EngineThread({
    script: new URL("./scan/scan-worker.ts", import.meta.url),
    workerData: { file },
    file,
    warn,
  });
}
