import type { FastEngine, FillingStore } from "../../port/fast-paths.ts";
import type { Backend, OpenOptions } from "../../port/port.ts";
import { UnsyncedStore } from "../../shared/commit/unsynced-store.ts";
import { VALUE_SETTINGS } from "../../shared/compression/value-encoding.ts";
import { toBackendError } from "../../shared/errors/backend-errors.ts";
import { pagedEngine } from "../../shared/lifecycle/paged-engine.ts";
import { prepareDirectory, syncDirectory } from "../../shared/os/directory.ts";
import { explainWrite } from "../../shared/os/write-error.ts";
import { readSettings, type SettingValues } from "../../shared/settings/read-settings.ts";
import { READER_SETTINGS } from "../../shared/settings/reader.ts";
import { CAPABILITIES, LmdbBackend } from "./backend.ts";
import { startCommits } from "./commit/start-commits.ts";
import {
  currentDataFile,
  dataFile,
  newestDataFile,
  removeOlderData,
  requireSpaceForLock,
} from "./data-file.ts";
import { openEnvironment } from "./environment.ts";
import { remainsOfFile } from "./format/remains.ts";
import { verifyRoots } from "./format/verify.ts";
import { recoverFile } from "./recovery/recover-file.ts";

/**
 * LMDB: a memory-mapped copy-on-write tree. The fastest reads and commits. This file opens a store;
 * `backend.ts` has its `get`, `commit` and `view`.
 */
export const engine: FastEngine = pagedEngine({
  name: "lmdb",
  capabilities: CAPABILITIES,
  byLibrary: () => import("./by-library.ts"),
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
