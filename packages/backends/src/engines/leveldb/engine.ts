import type { FastEngine } from "../../port/fast-paths.ts";
import type { Backend, OpenOptions } from "../../port/port.ts";
import { ownEngine } from "../../port/port-only.ts";
import { formatOf, type ValueEncoding } from "../../shared/compression/value-encoding.ts";
import { toBackendError } from "../../shared/errors/backend-errors.ts";
import { warnOfUnusedSpace } from "../../shared/errors/unused-space.ts";
import { prepareDirectory, syncDirectory } from "../../shared/os/directory.ts";
import { openWithReader, type Readers } from "../../shared/settings/reader.ts";
import { CAPABILITIES, LeveldbBackend } from "./backend.ts";
import { readLiveFiles } from "./format/read-live-files.ts";
import { openRemains } from "./format/remains.ts";
import { type ReadLog, verifyLogs } from "./format/verify-logs.ts";
import { LEVELDB_FILL_BUFFER_BYTES } from "./limits.ts";
import { type LeveldbStore, openStore } from "./open-store.ts";
import { joinVersions } from "./recovery/join-versions.ts";
import { redoLogs } from "./recovery/redo-logs.ts";
import { repairManifest } from "./recovery/repair-manifest.ts";
import {
  type LinkedTables,
  linkReplaced,
  oldLinks,
  releaseLinks,
  removeLinks,
} from "./recovery/table-links.ts";
import {
  findMissing,
  refuseUnlisted,
  verifyBeforeOpen,
  verifyLeftOver,
} from "./recovery/verify-at-open.ts";
import { type LeveldbSettings, settingsOf } from "./settings.ts";

/**
 * LevelDB: a log-structured merge tree with Snappy. The smallest files. This file opens a store;
 * `backend.ts` has its `get`, `commit` and `view`.
 */
export const engine: FastEngine = engineWith({});

function engineWith(given: Readonly<Record<string, string>>): FastEngine {
  const settings = settingsOf(given);
  const readers: Readers = {
    openDirect: (options) => open(options, settings),
    byLibrary: () => import("./by-library.ts"),
    settings: given,
  };
  return ownEngine<FastEngine>({
    name: "leveldb",
    capabilities: CAPABILITIES,
    ...formatOf(settings.values),
    fileForm: "1",
    takesCompressed: settings.values === "zstd",
    configure: engineWith,
    open: (options) => openWithReader(options, readers),
    openRemains,
    openToFill: (options) => open(options, { ...settings, writeBuffer: LEVELDB_FILL_BUFFER_BYTES }),
  });
}

async function open(
  { directory, warn }: OpenOptions,
  { values, ...settings }: LeveldbSettings & { readonly values: ValueEncoding },
): Promise<Backend> {
  let unverified: LinkedTables | undefined;
  let replaced: string | undefined;
  let store: LeveldbStore | undefined;
  let logs: readonly ReadLog[] = [];
  const onRemovalError = (error: unknown): void => warnOfUnusedSpace(warn, error);
  try {
    await prepareDirectory(directory);
    const live = await readLiveFiles(directory);
    if (live === undefined) await refuseUnlisted(directory);
    else {
      await verifyLeftOver(directory);
      unverified = await verifyBeforeOpen(directory, live);
      logs = await verifyLogs(directory, live);
      replaced = await linkReplaced(directory, live);
    }
    store = await openOrRepair(directory, settings);
    // LevelDB has created a new CURRENT and a new log, but does not sync their directory entries.
    await syncDirectory(directory);
    if (logs.length > 1) await redoLogs(store, logs);
    const leftovers = await oldLinks(directory, unverified?.links);
    if (live !== undefined) await joinVersions(store, { directory, live, onRemovalError });
    const options = { unverified, leftovers, warn, values, settings };
    return await LeveldbBackend.create(directory, store, options);
  } catch (error) {
    await store?.close();
    if (unverified !== undefined)
      await releaseLinks(directory, unverified.links).catch(onRemovalError);
    // The cause may be a full disk, so remove links that only take space.
    if (replaced !== undefined) await removeLinks(replaced);
    const reason = toBackendError(error, directory);
    if (reason.code !== "IO") throw reason;
    // If the directory can't be read either, the first error stands.
    throw (await findMissing(directory).catch(() => undefined)) ?? reason;
  }
}

/** Repairs only a store that LevelDB has refused, so that no other process has it open. */
async function openOrRepair(directory: string, settings: LeveldbSettings): Promise<LeveldbStore> {
  try {
    return await openStore(directory, settings);
  } catch (refusal) {
    const isLocked = toBackendError(refusal, directory).code === "LOCKED";
    if (isLocked || !(await repairManifest(directory))) throw refusal;
    return openStore(directory, settings);
  }
}
