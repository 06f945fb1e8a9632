import { toBackendError } from "../common/backend-errors.js";
import { prepareDirectory, syncDirectory } from "../common/directory.js";
import { openByForm } from "../common/open-by-form.js";
import type { Backend, Engine, OpenOptions } from "../port.js";
import { CAPABILITIES, LmdbBackend } from "./backend.js";
import { currentDataFile } from "./data-file.js";
import { openEnvironment } from "./environment.js";
import { settleFile } from "./settle-file.js";
import { verifyRoots } from "./verify.js";

/** LMDB: a memory-mapped copy-on-write tree. The fastest reads and commits. */
export const engine: Engine = {
  name: "lmdb",
  capabilities: CAPABILITIES,
  open: (options) =>
    openByForm(options, { open, byLibrary: () => import("./by-library.js"), library: "LMDB" }),
};

/** @throws BackendError "ENGINE" when the file is not in the form that is known */
async function open({ directory, warn }: OpenOptions): Promise<Backend> {
  let file = directory;
  try {
    await prepareDirectory(directory);
    file = await currentDataFile(directory);
    const structure = verifyRoots(file);
    await settleFile(file);
    const environment = openEnvironment(file);
    await syncDirectory(directory);
    return new LmdbBackend({ directory, warn }, environment, structure);
  } catch (error) {
    throw toBackendError(error, file);
  }
}
