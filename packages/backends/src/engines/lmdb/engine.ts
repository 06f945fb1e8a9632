import type { FastEngine, FillingStore } from "../../port/fast-paths.js";
import type { Backend, OpenOptions } from "../../port/port.js";
import { UnsyncedStore } from "../../shared/commit/unsynced-store.js";
import { VALUE_SETTINGS } from "../../shared/compression/value-encoding.js";
import { toBackendError } from "../../shared/errors/backend-errors.js";
import { pagedEngine } from "../../shared/lifecycle/paged-engine.js";
import { prepareDirectory, syncDirectory } from "../../shared/os/directory.js";
import { explainWrite } from "../../shared/os/write-error.js";
import { readSettings, type SettingValues } from "../../shared/settings/read-settings.js";
import { READER_SETTINGS } from "../../shared/settings/reader.js";
import { CAPABILITIES, LmdbBackend } from "./backend.js";
import { startCommits } from "./commit/start-commits.js";
import {
  currentDataFile,
  dataFile,
  newestDataFile,
  removeOlderData,
  requireSpaceForLock,
} from "./data-file.js";
import { openEnvironment } from "./environment.js";
import { remainsOfFile } from "./format/remains.js";
import { verifyRoots } from "./format/verify.js";
import { recoverFile } from "./recovery/recover-file.js";

/**
 * LMDB: a memory-mapped copy-on-write tree. The fastest reads and commits. This file opens a store;
 * `backend.ts` has its `get`, `commit` and `view`.
 */
export const engine: FastEngine = pagedEngine({
  name: "lmdb",
  capabilities: CAPABILITIES,
  byLibrary: () => import("./by-library.js"),
  settingsOf: (given) => readSettings({ ...VALUE_SETTINGS, ...READER_SETTINGS }, given),
  open,
  openToFill,
  openRemains: async (directory) => remainsOfFile(await newestDataFile(directory)),
});

type Settings = SettingValues<typeof VALUE_SETTINGS>;

/** @throws BackendError "ENGINE" if the file is not in the known format */
async function open({ directory, warn }: OpenOptions, { values }: Settings): Promise<Backend> {
  let file = directory;
  try {
    await prepareDirectory(directory);
    file = await currentDataFile(directory);
    const structure = verifyRoots(file);
    await removeOlderData(directory);
    await recoverFile(file);
    await requireSpaceForLock(file);
    const environment = openEnvironment(file);
    await syncDirectory(directory);
    return new LmdbBackend({ directory, warn, values }, environment, structure);
  } catch (error) {
    throw toBackendError(error, file);
  }
}

async function openToFill({ directory }: OpenOptions, { values }: Settings): Promise<FillingStore> {
  const file = dataFile(directory, 1);
  try {
    await prepareDirectory(directory);
    await requireSpaceForLock(file);
  } catch (error) {
    throw toBackendError(error, directory);
  }
  const thread = startCommits({ file, values, isKnownForm: false, isUnsynced: true });
  const explain = (error: unknown, bytes: number) =>
    explainWrite(error, { file, directory, bytes });
  const created = thread.commit([]).catch(async (error: unknown) => {
    throw await explain(error, 0);
  });
  return UnsyncedStore.create({ file, thread, created, explain });
}
