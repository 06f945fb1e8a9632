// Applies a stopped member's WAL to a copy of its store.

import { randomUUID } from "node:crypto";
import { basename, join } from "node:path";
import type { Backend } from "@kvorum/backends";
import { createMemoryEngine } from "@kvorum/backends";
import { recordStream } from "@kvorum/backends/recordstream";
import type { Clock, LogIndex } from "@kvorum/base";
import { verifiedView } from "@kvorum/mvcc";
import { historyOf } from "../../boot/open-history.ts";
import { readStore, summarizeStore } from "../../boot/read-store.ts";
import { removeTemporary } from "../../boot/remove-leftovers.ts";
import { SNAP_FILES } from "../../data-dir/data-dir-paths.ts";
import { type Case, judge } from "../../data-dir/judge/judge.ts";
import { type SummarizedWal, summarizeWal } from "../../data-dir/judge/wal-summary.ts";
import type { StorageError } from "../../data-dir/storage-error.ts";
import { readPosition } from "../../data-dir/stores/position.ts";
import { readReceivedMarks } from "../../data-dir/stores/received-marks.ts";
import { StagedStore } from "../../data-dir/stores/staged-store.ts";
import {
  type BuiltStore,
  buildFromReceived,
  type InstallContext,
} from "../../state-machine/store/install-snapshot.ts";
import { entriesToApply } from "./entries-to-apply.ts";
import { replayLimits } from "./limits.ts";
import { OfflineStore } from "./offline-store.ts";
import { type StoppedStoreLocation, withStoppedMember } from "./stopped-store.ts";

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
 *   store differs from its digest; as `withStoppedMember`, `onLoss` and `signal`
 */
export function withReplayedStore<Result>(
  options: ReplayOptions,
  work: (store: ReplayedStore) => Promise<Result>,
): Promise<Result> {
  return withStoppedMember(options, async (context) => {
    const { dataDir } = context;
    const own = await readStore(context);
    try {
      if (dataDir.hasWal) await dataDir.lockLog();
      const wal = await summarizeWal(context, { applied: own.summary.position.index });
      const replay = (backend: Backend) =>
        withCopy({ ...options, ...context }, { backend, wal }, work);
      const install = judgeWithLosses({ paths: dataDir, store: own.summary, wal }, options);
      if (install === undefined) return await replay(own.backend ?? (await emptyStore()));
      return await withReceived(context, install, async ({ backend, directory }) => {
        const paths = { ...dataDir, engineDirectory: directory };
        judgeWithLosses({ paths, store: await summarizeStore(backend), wal }, options);
        return replay(backend);
      });
    } finally {
      await own.close();
    }
  });
}

/**
 * Passes lost entries to `onLoss`, and throws any other objection.
 * @returns the index of a leader's snapshot that replaces the store
 */
function judgeWithLosses(found: Case, { onLoss }: ReplayOptions): LogIndex | undefined {
  const { objections, install } = judge(found);
  // An empty store may have been a restored one, without whose data the entries mean nothing.
  const isEmpty = found.store.position.index === 0;
  for (const { kind, error } of objections) {
    if (kind !== "walLost" && (kind !== "storeLost" || isEmpty)) throw error;
  }
  for (const { error } of objections) onLoss(error);
  return install;
}

/** Stands in for a store that has no files, which is not created. */
function emptyStore(): Promise<Backend> {
  return createMemoryEngine().open({ directory: "" });
}

/** Opens a leader's snapshot that the member has recorded in its WAL, but has not installed yet. */
async function withReceived<Result>(
  context: InstallContext,
  index: LogIndex,
  work: (built: BuiltStore) => Promise<Result>,
): Promise<Result> {
  const isStore = (await readReceivedMarks(context)).some((mark) => mark.index === index);
  const { backend, directory } = await buildFromReceived(context, index);
  try {
    return await work({ backend, directory });
  } finally {
    await backend.close();
    if (!isStore) await new StagedStore(context, basename(directory)).abandon();
  }
}

/** Calls `work` with a copy that has all entries, or with the store itself if it has them. */
async function withCopy<Result>(
  options: InstallContext & Pick<ReplayOptions, "clock" | "workDir" | "signal">,
  { backend, wal }: { readonly backend: Backend; readonly wal: SummarizedWal },
  work: (store: ReplayedStore) => Promise<Result>,
): Promise<Result> {
  const { fs, engine, clock, dataDir, signal } = options;
  const position = readPosition(backend.get.bind(backend));
  const { index: after } = position;
  const { lastIndex: index } = wal;
  if (index <= after) return work({ backend, index: after, commit: after });
  const commit = Math.max(Math.min(wal.hardState.commit, index), after);
  await removeTemporary(fs, dataDir.snapDirectory);
  const directory = join(
    options.workDir ?? dataDir.snapDirectory,
    SNAP_FILES.replay + randomUUID(),
  );
  const history = historyOf({ clock }, { backend, log: wal, position });
  const base = { mark: position, rules: replayLimits.defaultRules };
  const place = { engine, fs, clock, directory, logged: { history, commit } };
  const copy = await OfflineStore.open(place, base, recordsOf(backend, signal));
  try {
    const walPlace = { fs, directory: dataDir.walDirectory };
    for await (const entry of entriesToApply(walPlace, wal, { after, commit })) {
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
