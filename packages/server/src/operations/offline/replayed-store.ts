// Applies a stopped member's WAL to a copy of its store.
import { randomUUID } from "node:crypto";
import { join } from "node:path";
import type { Backend } from "@kvorum/backends";
import { recordStream } from "@kvorum/backends/recordstream";
import type { Clock, LogIndex } from "@kvorum/base";
import { verifiedView } from "@kvorum/mvcc";
import { refuseOtherHistory } from "../../boot/check-history.js";
import { refuseOldLog, refuseOtherLog } from "../../boot/lost-parts.js";
import { historyOf } from "../../boot/open-history.js";
import { REPLAY_PREFIX, removeTemporary } from "../../boot/remove-leftovers.js";
import { receivedToTakeUp } from "../../boot/take-up-received.js";
import { decodeHistory } from "../../data-dir/history/history.js";
import { readPosition } from "../../data-dir/position.js";
import { readReceivedMarks } from "../../data-dir/received-marks.js";
import { removeStore } from "../../data-dir/remove-store.js";
import { StorageError } from "../../data-dir/storage-error.js";
import { readOutline } from "../../data-dir/wal/read-wal.js";
import {
  buildFromReceived,
  type InstallContext,
} from "../../state-machine/store/install-snapshot.js";
import { replayLimits } from "./limits.js";
import { OfflineStore } from "./offline-store.js";
import { readStoppedLog, type StoppedLog } from "./stopped-log.js";
import { type StoppedStoreLocation, withStoppedStore } from "./stopped-store.js";

export interface ReplayOptions extends StoppedStoreLocation {
  readonly clock: Clock;
  /** The directory in which the copy is made. Default: the member's snap/. */
  readonly workDir?: string | undefined;
  readonly signal?: AbortSignal | undefined;
  /**
   * Called for each reason why entries are or may be lost, such as a missing or corrupt WAL. It may
   * throw to refuse. If it returns, the entries before the loss are applied.
   */
  readonly onLoss: (reason: StorageError) => void;
}

export interface ReplayedStore {
  /** Don't write to it: if the WAL adds nothing, it is the member's own store. */
  readonly backend: Backend;
  /** The last entry that was applied to it. */
  readonly index: LogIndex;
  /** The entries after this one may never have been acknowledged. */
  readonly commit: LogIndex;
}

/**
 * Calls `work` with a store that has all entries of the member's WAL, and removes that copy
 * afterwards. The data directory is locked meanwhile. The WAL is only read.
 * @throws StorageError "OTHER_HISTORY" | "EXISTS" for another store's WAL; MvccError "LOST" if the
 *   store differs from its digest; as `withStoppedStore`, `onLoss` and `signal`
 */
export function withReplayedStore<Result>(
  options: ReplayOptions,
  work: (store: ReplayedStore) => Promise<Result>,
): Promise<Result> {
  const { fs, warn = () => {}, onLoss } = options;
  // Losses are collected, and `onLoss` is called after the reads. An error that it throws could
  // otherwise be taken for another loss.
  const losses: StorageError[] = [];
  const note = (error: unknown): undefined => {
    if (!(error instanceof StorageError) || !LOSSES.includes(error.code)) throw error;
    losses.push(error);
  };
  return withStoppedStore(options, async (own, _, { engine, dataDir }) => {
    const context = { fs, engine, dataDir, warn };
    const position = readPosition(own.get.bind(own));
    if (dataDir.hasWal) await dataDir.lockLog();
    await refuseOldLog(fs, dataDir, position);
    const outline = await readOutline(fs, dataDir.walDirectory, position.index, note).catch(note);
    const replay = async (backend: Backend): Promise<Result> => {
      const log =
        outline && (await readStoppedLog(context, { backend, outline }, note).catch(note));
      for (const loss of losses) onLoss(loss);
      const { index } = readPosition(backend.get.bind(backend));
      if (log === undefined || log.lastIndex === index)
        return work({ backend, index, commit: index });
      return withCopy({ ...options, ...context }, { backend, log }, work);
    };
    if (outline === undefined) return replay(own);
    const found = { snapshots: outline.snapshots, position };
    await refuseOtherLog(dataDir, own, found);
    await refuseOtherHistory(context, own, outline.history && decodeHistory(outline.history));
    const received = await receivedToTakeUp(context, found).catch((error: unknown) => {
      // If the store is empty, the error is thrown instead of being reported as a loss. The member
      // may have been restored from a snapshot, and its entries can't be applied without that
      // snapshot's data.
      if (position.index === 0) throw error;
      return note(error);
    });
    return received === undefined ? replay(own) : withReceived(context, received, replay);
  });
}

const LOSSES: readonly StorageError["code"][] = ["NOT_FOUND", "CORRUPT", "SNAPSHOT_MISMATCH", "IO"];

/** Opens a leader's snapshot that the member has recorded in its WAL, but has not installed yet. */
async function withReceived<Result>(
  context: InstallContext,
  index: LogIndex,
  work: (backend: Backend) => Promise<Result>,
): Promise<Result> {
  const isStore = (await readReceivedMarks(context)).some((mark) => mark.index === index);
  const { backend, directory } = await buildFromReceived(context, index);
  try {
    return await work(backend);
  } finally {
    await backend.close();
    if (!isStore) await removeStore({ fs: context.fs, directory, skipsPauses: () => true });
  }
}

async function withCopy<Result>(
  options: InstallContext & Pick<ReplayOptions, "clock" | "workDir" | "signal">,
  { backend, log }: { readonly backend: Backend; readonly log: StoppedLog },
  work: (store: ReplayedStore) => Promise<Result>,
): Promise<Result> {
  const { fs, engine, clock, dataDir, signal } = options;
  await removeTemporary(fs, dataDir.snapDirectory);
  const directory = join(options.workDir ?? dataDir.snapDirectory, REPLAY_PREFIX + randomUUID());
  const position = readPosition(backend.get.bind(backend));
  const history = historyOf({ clock }, { backend, log, position });
  const { commit, lastIndex: index } = log;
  const base = { mark: position, rules: replayLimits.defaultRules };
  const place = { engine, fs, clock, directory, logged: { history, commit } };
  const copy = await OfflineStore.open(place, base, recordsOf(backend, signal));
  try {
    for await (const entry of log.entries()) {
      signal?.throwIfAborted();
      await copy.applyLogged(entry);
    }
    return await work({ backend: await copy.committed(), index, commit });
  } finally {
    await copy.close();
  }
}

async function* recordsOf(backend: Backend, signal?: AbortSignal): AsyncIterable<Buffer> {
  const view = verifiedView(await backend.view());
  try {
    for await (const chunk of recordStream(view, "none").chunks) {
      signal?.throwIfAborted();
      yield chunk;
    }
  } finally {
    await view.close();
  }
}
