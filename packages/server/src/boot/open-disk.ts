// Steps 1 to 5 of the start (ARCHITECTURE.md), in `open` and `recover`: lock, read the store, read
// the WAL, judge, act.
import { type Backend, COMPRESSED_FORMAT_VERSION, loadZstd } from "@kvorum/backends";
import { hexId, type LogIndex, utf8, withoutRemedy } from "@kvorum/base";
import { type DataDir, openDataDir } from "../data-dir/data-dir.ts";
import { judge, refuseLostWal, type Verdict } from "../data-dir/judge/judge.ts";
import { summarizeWal, type WalSummary } from "../data-dir/judge/wal-summary.ts";
import { StorageError } from "../data-dir/storage-error.ts";
import { readCorruptionNote } from "../data-dir/stores/corruption-note.ts";
import { storedEngineOf } from "../data-dir/stores/engine-file.ts";
import { keepOldStore, oldStorePath } from "../data-dir/stores/old-stores.ts";
import { type Position, readPosition } from "../data-dir/stores/position.ts";
import { removeStore } from "../data-dir/stores/remove-store.ts";
import { filesOfStore, refuseUnnamedStore } from "../data-dir/stores/unnamed-stores.ts";
import { secureLog } from "../data-dir/wal/secure-log.ts";
import {
  LOG_LOADING,
  type LogOptions,
  type OpenedRaftLog,
  openRaftLog,
} from "../replication/consensus/log/open-raft-log.ts";
import {
  type BuiltStore,
  buildFromReceived,
  type InstallContext,
  installContext,
  removeDatabases,
  removeReceived,
  useReceived,
} from "../state-machine/store/install-snapshot.ts";
import { type BegunLog, beginLog } from "./begin-log.ts";
import { defragmentAtStart } from "./defragment-at-start.ts";
import { findForceNote, forceNewCluster } from "./force-new-cluster.ts";
import type { MemberOptions } from "./member-options.ts";
import { type FoundStore, readStore, summarizeStore } from "./read-store.ts";
import { discardUnlogged, removeLeftovers, removeTemporary } from "./remove-leftovers.ts";

/** What a member has on its disk, opened and locked. */
export interface OpenedDisk extends BegunLog {
  /** Locked as long as the member runs. */
  readonly dataDir: DataDir;
  readonly backend: Backend;
  /** Engine and log were made by this start, so there is nothing to read in them. */
  readonly isNew: boolean;
  /** What the engine's content stands for. */
  readonly position: Position;
}

/** What it takes to open the disk of a member that has run before. */
export type DiskOptions = LogOptions &
  Pick<
    MemberOptions,
    | "engine"
    | "dataDir"
    | "walDir"
    | "lockDirectory"
    | "defragmentAtStartBytes"
    | "forceNewCluster"
    | "autoRepair"
    | "signal"
  >;

interface OpeningOptions extends DiskOptions {
  /** Creates the log, if the directory has none. */
  readonly beginLog: (dataDir: DataDir) => Promise<BegunLog>;
  /** Whether `beginLog` may wait for long. */
  readonly mayWait?: boolean;
  /** May refuse before the WAL is changed. After "NO_SPACE" leftovers go, and it is called again. */
  readonly beforeLogRecovery?: (dataDir: DataDir, stored: Position) => Promise<void>;
}

/**
 * Locks the data directory and opens the engine and the WAL, creating both if the directory is new.
 * If a step fails, everything opened so far is closed. Other stores are removed once the engine and
 * the WAL are known to belong together, or when the start needs their disk space.
 * @throws StorageError | BackendError naming the directory or file and what to do
 */
export function openDisk(options: MemberOptions): Promise<OpenedDisk> {
  const mayWait = options.joinUrls !== undefined || options.watchBackup !== undefined;
  return open({ ...options, mayWait, beginLog: (dataDir) => beginLog(options, dataDir) });
}

/**
 * Recovers a stopped member's disk as a start would, but never creates a log.
 * @throws as `openDisk`; StorageError "NOT_FOUND" if there is no log
 */
export function reopenDisk(options: Omit<OpeningOptions, "beginLog">): Promise<OpenedDisk> {
  const beginLog = async ({ walDirectory: path }: DataDir): Promise<never> => {
    throw new StorageError("NOT_FOUND", `there is no log in ${path}`, { path });
  };
  return open({ ...options, beginLog });
}

const STORE_ELSEWHERE =
  "the engine's directory is a link or a mount, but a snapshot of the leader would be stored " +
  "beside it; put the whole data directory on that disk instead";

async function open(options: OpeningOptions, { isRetry = false } = {}): Promise<OpenedDisk> {
  const { fs, logger } = options;
  const dataDir = await openMemberDataDir(options);
  const path = dataDir.engineDirectory;
  let emptyStore: string | undefined;
  try {
    await removeTemporary(fs, dataDir.snapDirectory);
    if ((await filesOfStore(fs, path)).length === 0) emptyStore = path;
    if (await fs.isElsewhere?.(path)) logger.warn(STORE_ELSEWHERE, { path });
    // Also without the setting: better a start that fails than a read that ends the member.
    if (dataDir.storedEngine.version >= COMPRESSED_FORMAT_VERSION) loadZstd();
    const context = installContext(options, dataDir);
    return await (dataDir.hasWal ? recover(options, context) : begin(options, context));
  } catch (error) {
    await dataDir.release();
    const isFull = (error as { readonly code?: unknown }).code === "NO_SPACE";
    if (isFull && !isRetry && (await freeSpace(options, emptyStore)))
      return open(options, { isRetry: true });
    throw doubtingWal(options, error);
  }
}

/** Opens the disk of a member that has run before. */
async function recover(options: OpeningOptions, context: InstallContext): Promise<OpenedDisk> {
  const { fs, dataDir } = context;
  const store = await readStore(context);
  let used: BuiltStore | undefined;
  let log: OpenedRaftLog | undefined;
  try {
    // Read. The WAL is made durable first, so that no record that is read can vanish later.
    const stored = store.summary.position;
    await dataDir.lockLog();
    await options.beforeLogRecovery?.(dataDir, stored);
    const zerosFrom = options.unsafeNoSync ? undefined : await secureLog(fs, dataDir.walDirectory);
    const reading = { applied: stored.index, loading: LOG_LOADING, zerosFrom };
    const wal = await summarizeWal(context, reading);

    // Judge.
    const verdict = judge({ paths: dataDir, store: store.summary, wal });
    await refuse(options, { dataDir, store, verdict });

    // Act.
    used =
      verdict.install === undefined
        ? { backend: await store.use(), directory: dataDir.engineDirectory }
        : await installReceived(options, context, { index: verdict.install, old: store, wal });
    const { backend, directory: engineDirectory } = used;
    const position = positionOf(backend);
    await defragmentAtStart(backend, options);
    log = await openRaftLog(options, wal, {
      walDir: dataDir.walDirectory,
      applied: position.index,
    });
    // The WAL doesn't know of the others: their leader sends them again, if they are still needed.
    await removeReceived(context, engineDirectory);
    await removeDatabases(context, { upTo: Number.MAX_SAFE_INTEGER, inUse: position.index });
    if (options.forceNewCluster) log = await forceOn(options, { dataDir, backend, log });
    await removeLeftovers(options, dataDir, [dataDir.engineDirectory, engineDirectory]);
    const opened = { dataDir: { ...dataDir, engineDirectory }, backend, isNew: false };
    return { ...opened, position, log, remotes: [] };
  } catch (error) {
    // Cleanup errors are dropped: the first error says what is wrong.
    await log?.wal.close().catch(() => {});
    await (used?.backend ?? store).close().catch(() => {});
    throw error;
  }
}

/** Creates the store and the WAL of a new member. */
async function begin(
  options: OpeningOptions,
  { engine, dataDir, warn }: InstallContext,
): Promise<OpenedDisk> {
  const openStore = () => engine.open({ directory: dataDir.engineDirectory, warn });
  let backend: Backend | undefined = await openStore();
  let begun: BegunLog | undefined;
  try {
    const position = positionOf(backend);
    refuseLostWal(dataDir, position);
    await defragmentAtStart(backend, options);
    await dataDir.lockLog();
    // Data may appear during the wait, and an engine that is closed then might remove their files.
    if (options.mayWait) await backend.close().finally(() => (backend = undefined));
    begun = await options.beginLog(dataDir);
    backend ??= await openStore();
    return { dataDir, backend, isNew: true, position, ...begun };
  } catch (error) {
    // The first error says what is wrong.
    await begun?.log.wal.close().catch(() => {});
    await backend?.close().catch(() => {});
    throw error;
  }
}

/** Throws the verdict's first objection. An absent store may have a better explanation. */
async function refuse(
  { fs, autoRepair }: DiskOptions,
  { dataDir, store, verdict }: { dataDir: DataDir; store: FoundStore; verdict: Verdict },
): Promise<void> {
  const [objection] = verdict.objections;
  const absence = store.summary.isPersistent ? store.absence : undefined;
  if (absence && objection?.kind === "storeLost") await refuseUnnamedStore(fs, dataDir);
  if (objection) throw objection.error;
  // The WAL alone could fill a new store. But as a repair, the loss is logged and counted.
  const path = dataDir.engineDirectory;
  if (absence === "missing" && autoRepair && verdict.install === undefined)
    throw new StorageError("NOT_FOUND", `${path} is missing`, { path, isStoreLost: true });
}

/**
 * Judges a leader's snapshot that the last process has not installed, and makes it the member's
 * store. The old one is removed, or kept if it was noted as corrupt.
 */
async function installReceived(
  { logger, signal }: DiskOptions,
  context: InstallContext,
  {
    index,
    old,
    wal,
  }: { readonly index: LogIndex; readonly old: FoundStore; readonly wal: WalSummary },
): Promise<BuiltStore> {
  const { fs, engine, dataDir } = context;
  logger.info("Recovering from snapshot backend", { "snapshot-index": index });
  await old.close();
  const built = await buildFromReceived(context, index, signal);
  try {
    const paths = { ...dataDir, engineDirectory: built.directory };
    const store = await summarizeStore(built.backend);
    const [objection] = judge({ paths, store, wal }).objections;
    if (objection) throw objection.error;
    // The received store may be that of a repair which was cut off just before its commit.
    const note = engine.capabilities.persistent ? await readCorruptionNote(context) : undefined;
    const kept =
      note &&
      (await keepOldStore(context, { path: oldStorePath(dataDir, note), reason: note.error }));
    if (kept !== undefined) logger.warn(`the old store is kept in ${kept}, and may be deleted`);
    await useReceived(context, index, built.directory);
    // No WAL write waits yet; steps would only hold up the start.
    if (engine.capabilities.persistent)
      await removeStore({ fs, directory: dataDir.engineDirectory, skipsPauses: () => true });
    return built;
  } catch (error) {
    // The first error says what is wrong.
    await built.backend.close().catch(() => {});
    throw error;
  }
}

/**
 * For a start that has found the disk full, and so can't wait for a verdict to remove leftovers.
 * @param emptyStore the directory of the store, if that had no files before the start
 * @returns whether anything went
 */
async function freeSpace(options: DiskOptions, emptyStore: string | undefined): Promise<boolean> {
  // Opened anew, since the failed start may have installed a received store.
  await using dataDir = await openMemberDataDir(options);
  const path = dataDir.engineDirectory;
  // Beside a store that had no data, another may be all there is.
  const hadData = path !== emptyStore && (await filesOfStore(options.fs, path)).length > 0;
  const mayDiscard = dataDir.hasWal && (hadData || !options.engine.capabilities.persistent);
  const isAnyDiscarded = mayDiscard && (await discardUnlogged(options, dataDir));
  return (hadData && (await removeLeftovers(options, dataDir, [path]))) || isAnyDiscarded;
}

/**
 * Another member's WAL looks like damage if it ends too early for the store, or begins too late. If
 * --wal-dir is set, adds a hint about this to such an error; returns other errors unchanged.
 */
function doubtingWal({ walDir }: DiskOptions, error: unknown): unknown {
  const isOfFiles = error instanceof StorageError && ["CORRUPT", "NOT_FOUND"].includes(error.code);
  if (!walDir || !isOfFiles) return error;
  const message = `${withoutRemedy(error)} (first make sure that ${walDir} is this member's log)`;
  return new StorageError(error.code, message, error);
}

/** Locks the member's data directory, and opens nothing in it. @throws as `openDataDir` */
export function openMemberDataDir(
  options: Pick<DiskOptions, "fs" | "engine" | "dataDir" | "walDir" | "lockDirectory">,
): Promise<DataDir> {
  const { fs, engine } = options;
  return openDataDir({
    fs,
    dataDir: options.dataDir,
    walDir: options.walDir,
    formatVersion: engine.formatVersion,
    engine: engine.name,
    settings: storedEngineOf(engine).settings,
    ...(options.lockDirectory === undefined ? {} : { lock: options.lockDirectory }),
  });
}

async function forceOn(
  options: DiskOptions,
  { dataDir, backend, log }: Pick<OpenedDisk, "dataDir" | "backend" | "log">,
): Promise<OpenedRaftLog> {
  return forceNewCluster(log, {
    ...options,
    flagNote: await findForceNote(options.fs, dataDir),
    consistentIndex: positionOf(backend).index,
    isRemoved: backend.get("members_removed", utf8(hexId(log.memberId))) !== undefined,
    get: backend.get.bind(backend),
  });
}

/** Closes the log and unlocks the directory. The engine's owner must have closed the engine. */
export async function closeDisk({ log, dataDir }: OpenedDisk): Promise<void> {
  try {
    await log.wal.close();
  } finally {
    await dataDir.release();
  }
}

function positionOf(backend: Backend): Position {
  return readPosition((bucket, key) => backend.get(bucket, key));
}
