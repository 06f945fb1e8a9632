// The full check of a store that may be corrupt in records that a start would skip.

import { messageOf, progressLines, REPAIR_MEMBER, removeIfPresent } from "@kvorum/base";
import { checkStore, INDEX_ENDING } from "@kvorum/mvcc";
import { checkpointPath, type DataDirPaths, memberPath } from "../data-dir/data-dir-paths.ts";
import { StorageError } from "../data-dir/storage-error.ts";
import {
  type CorruptionNote,
  readCorruptionNote,
  removeCorruptionNote,
} from "../data-dir/stores/corruption-note.ts";
import type { MemberOptions } from "./member-options.ts";
import type { OpenedDisk } from "./open-disk.ts";

type Options = Pick<MemberOptions, "fs" | "logger" | "signal">;

const DIED_UNCHECKED = "the last process died before it had checked the records that it skipped";

/**
 * Checks the whole store if the last process has left a corruption note, or has died before its
 * background check was through. An engine's library may end the process by a signal when it meets
 * corruption, which leaves no note. The background check would find it safely, but a client's read
 * could get there first after every start. So member/unchecked marks that time.
 * @throws BackendError "CORRUPT" | MvccError "LOST" | StorageError "DIVERGED"; the note stays then
 */
export async function checkSuspectStore(
  options: Options & Pick<MemberOptions, "clock">,
  { dataDir, backend, isNew }: Pick<OpenedDisk, "dataDir" | "backend" | "isNew">,
): Promise<void> {
  const { fs, clock, logger, signal } = options;
  const exists = async (path: string) => (await fs.stat(path)) !== undefined;
  const note = await readCorruptionNote({ fs, dataDir });
  if (backend.capabilities.persistent && !isNew) refuseDiverged(dataDir, note);
  const reason =
    note?.error ?? ((await exists(memberPath(dataDir, "unchecked"))) ? DIED_UNCHECKED : undefined);
  if (reason !== undefined && !isNew) {
    logger.warn("checking the whole store before serving", { reason });
    const onProgress = progressLines(clock, "records", (fields) =>
      logger.info("check of the store in progress", fields),
    );
    const view = await backend.view();
    try {
      await checkStore(view, { signal, onProgress });
    } finally {
      await view.close();
    }
    logger.info("the store has passed the check");
    await removeUncheckedMark(options, dataDir);
  } else if (await exists(checkpointPath(dataDir.engineDirectory) + INDEX_ENDING)) {
    await fs.writeFile(memberPath(dataDir, "unchecked"), new Uint8Array(0)).catch(warnOf(options));
  }
  await removeCorruptionNote({ fs, dataDir });
}

/** @throws StorageError "DIVERGED" if the note says that a quorum has outvoted the store */
export function refuseDiverged(dataDir: DataDirPaths, note: CorruptionNote | undefined): void {
  if (!note?.isDiverged) return;
  const details = { path: dataDir.engineDirectory, isStoreLost: true, remedy: REPAIR_MEMBER };
  throw new StorageError("DIVERGED", note.error, details);
}

/** Call it when the background check has ended, and at an orderly stop. */
export async function removeUncheckedMark(options: Options, dataDir: DataDirPaths): Promise<void> {
  const { fs } = options;
  const path = memberPath(dataDir, "unchecked");
  try {
    await removeIfPresent(fs, path);
  } catch (error) {
    // A stop ends the background check, so two calls may overlap.
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") warnOf(options)(error);
  }
}

/** A member can serve without the mark, as it must on a full disk. */
function warnOf({ logger }: Options): (error: unknown) => void {
  return (error) => logger.warn("failed to update member/unchecked", { error: messageOf(error) });
}
