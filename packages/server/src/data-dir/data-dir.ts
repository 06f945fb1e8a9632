// Step 1 of the start (ARCHITECTURE.md): locks the data directory, and reads engine.json.
import { dirname, join, normalize } from "node:path";
import {
  BackendError,
  type DirectoryLock,
  type Engine,
  isEngineName,
  lockDirectory,
} from "@kvorum/backends";
import { type FileSystem, syncNames } from "@kvorum/base";
import { acceptCommand } from "./accept-command.ts";
import {
  type DataDirPaths,
  dataDirPaths,
  MEMBER_FILES,
  memberPath,
  pathWithin,
} from "./data-dir-paths.ts";
import { keepEtcdOut, refuseForeignData } from "./foreign-data.ts";
import { displacedOf } from "./removal-watch.ts";
import { setAsideIfMarked } from "./set-aside.ts";
import { fromSystemError, StorageError } from "./storage-error.ts";
import {
  type EngineFile,
  readEngineFile,
  type StoredEngine,
  writeEngineFile,
} from "./stores/engine-file.ts";
import { missingEngineFile } from "./stores/missing-engine-file.ts";
import { filesOfStore, refuseUnnamedStore } from "./stores/unnamed-stores.ts";
import { refuseUnfinishedRestore } from "./unfinished-restore.ts";
import { hasWal } from "./wal/read-wal.ts";

/** A data directory that this process has locked. */
export interface DataDir extends DataDirPaths, AsyncDisposable {
  /** True when a member ran here before. */
  readonly hasWal: boolean;
  /** What engine.json says. Its version is the highest that any setting has needed here. */
  readonly storedEngine: StoredEngine;
  /**
   * Locks the log too, before it is read or created: a member with another data directory may point
   * --wal-dir at it. Creates the log's directory if needed. @throws what `lock` throws
   */
  lockLog(): Promise<void>;
  /** The error if the path of the directory, its WAL or its store now leads elsewhere. */
  displaced(): Promise<StorageError | undefined>;
  /** Unlocks the directory for other processes; idempotent. */
  release(): Promise<void>;
}

export interface OpenDataDirOptions {
  readonly fs: FileSystem;
  readonly dataDir: string;
  /** Replaces "<data-dir>/member/wal" (--wal-dir). */
  readonly walDir?: string | undefined;
  /** The name of the storage engine (--backend). */
  readonly engine: string;
  /** The engine's format version. A directory with a lower one is raised before any migration. */
  readonly formatVersion?: Engine["formatVersion"];
  /** The engine's settings, to be recorded for a start without --backend. Absent: unchanged. */
  readonly settings?: string;
  /** The caller finishes a salvage that was interrupted, which any other caller is refused for. */
  readonly finishesSalvage?: boolean;
  /** Keeps other processes out; `lockDirectory` when absent. A simulated file system needs none. */
  readonly lock?: (directory: string) => Promise<DirectoryLock>;
}

/** The engine that an error suggests if none was chosen. */
const DEFAULT_ENGINE = "lmdb";

/**
 * Opens the data directory for this process. Creates missing directories (0700), checks that the
 * data belongs to `engine`, and holds the lock until `release`. It doesn't create the WAL, whose
 * presence means that the member has started before. Until then `fs` holds the directories, so no
 * file of a volume that is mounted over them is touched.
 * @throws StorageError "WRONG_ENGINE" | "FOREIGN_DATA" | "EXISTS" | "CORRUPT" | "INVALID", by which
 *   no data were changed; "NO_SPACE" | "IO". What `lock` throws when another process holds the
 *   directory.
 */
export async function openDataDir(options: OpenDataDirOptions): Promise<DataDir> {
  const { fs, dataDir, walDir, engine, lock = lockDirectory } = options;
  const paths = dataDirPaths(dataDir, walDir);
  try {
    await refuseForeignData(fs, paths, engine);
    await refuseUnfinishedRestore(fs, paths);
    await fs.makeDirectory(paths.memberDirectory);
  } catch (cause) {
    throw fromSystemError(cause, "prepare the data directory", dataDir);
  }
  const held = [await lock(paths.memberDirectory)];
  const directories = new DisposableStack();
  const release = async (): Promise<void> => {
    directories.dispose();
    for (const each of held.toReversed()) await each.release();
  };
  try {
    directories.use(fs.holdDirectory(paths.memberDirectory));
    if (!options.finishesSalvage) await refuseUnfinishedSalvage(fs, paths);
    const lockWal = () => lock(paths.walDirectory).catch(ofLog(paths.walDirectory));
    await setAsideIfMarked(fs, paths, lockWal);
    const { isRestart, directory, ...stored } = await prepare(paths, options);
    const engineDirectory = join(paths.memberDirectory, directory);
    // The store may be a volume of its own. Somebody else's engine may swap its directory itself.
    if (isEngineName(engine)) directories.use(fs.holdDirectory(engineDirectory));
    return {
      ...paths,
      engineDirectory,
      hasWal: isRestart,
      storedEngine: stored,
      async lockLog() {
        held.push(await lockWal());
        directories.use(fs.holdDirectory(paths.walDirectory));
      },
      displaced: () =>
        displacedOf(fs, [paths.memberDirectory, paths.walDirectory, engineDirectory]),
      release,
      [Symbol.asyncDispose]: release,
    };
  } catch (cause) {
    await release();
    if (cause instanceof BackendError) throw cause;
    throw fromSystemError(cause, "prepare the data directory", dataDir);
  }
}

/** After an interrupted salvage the WAL may be missing or new, and the store still the old one. */
async function refuseUnfinishedSalvage(fs: FileSystem, paths: DataDirPaths): Promise<void> {
  const path = memberPath(paths, "salvaging");
  if ((await fs.stat(path)) === undefined) return;
  const message = `a salvage of ${paths.path} was interrupted. To finish it, run ${acceptCommand(paths)}`;
  throw new StorageError("EXISTS", message, { path });
}

/** The refusal of a lock speaks of the data directory, which is the wrong flag to change here. */
function ofLog(walDir: string): (cause: unknown) => never {
  return (cause) => {
    if (!(cause instanceof BackendError) || cause.code !== "LOCKED") throw cause;
    const text = `${walDir}: another process uses this log; stop it, or give another --wal-dir`;
    throw new BackendError("LOCKED", text, { cause });
  };
}

/**
 * The storage engine whose data a directory holds; undefined when it holds no member's.
 * @throws StorageError "FOREIGN_DATA" | "CORRUPT" | "IO"
 */
export async function engineOf(fs: FileSystem, dataDir: string): Promise<string | undefined> {
  const paths = dataDirPaths(dataDir);
  try {
    const content = await readEngineFile(fs, paths);
    if (content === undefined) await refuseForeignData(fs, paths, DEFAULT_ENGINE);
    return content?.engine;
  } catch (cause) {
    throw fromSystemError(cause, "read the data directory", dataDir);
  }
}

/** @returns whether a member ran here before, and what engine.json says now */
async function prepare(
  paths: DataDirPaths,
  { fs, engine, formatVersion = 1, settings: given }: OpenDataDirOptions,
): Promise<EngineFile & { readonly isRestart: boolean }> {
  // Again under the lock, whose last holder may have converted the directory for etcd.
  await refuseForeignData(fs, paths, engine);
  const content = await readEngineFile(fs, paths);
  const owner = content?.engine;
  const directory = content?.directory ?? MEMBER_FILES.firstStore;
  const isRestart = await hasWal(fs, paths.walDirectory);
  if (owner !== undefined && owner !== engine) throw wrongEngine(paths, owner, engine);
  if (owner === undefined && isRestart) throw await missingEngineFile(fs, paths, engine);
  const engineDirectory = join(paths.memberDirectory, directory);
  await refuseDanglingLink(fs, paths.walDirectory);
  await refuseDanglingLink(fs, engineDirectory);
  if (!isRestart) refuseRemovedLog({ directory: engineDirectory, path: paths.walDirectory });
  // With a log, a start can tell more: the member may be a new one that was getting its first snapshot.
  const isLost = isRestart
    ? (await fs.stat(engineDirectory)) === undefined
    : (await filesOfStore(fs, engineDirectory)).length === 0;
  // A restore that was cut off before it had a WAL has left its store, and begins again.
  const wasRestoring = !isRestart && (await fs.stat(memberPath(paths, "jumping"))) !== undefined;
  if (isLost && !wasRestoring) await refuseUnnamedStore(fs, { ...paths, engineDirectory });
  await fs.makeDirectory(paths.snapDirectory);
  await keepEtcdOut(fs, paths);
  // The process may have ended before engine.json was durable under its name, which says what to keep.
  await fs.syncDirectory(paths.memberDirectory);
  // Beside a WAL, a missing directory proves a loss. An empty one might only be an unmounted volume.
  if (!isRestart) await fs.makeDirectory(engineDirectory);
  await fs.makeDirectory(dirname(paths.walDirectory));
  const version = Math.max(formatVersion, content?.version ?? 1);
  const settings = given ?? content?.settings ?? "";
  const file = { engine, version, settings, directory };
  if (version !== content?.version || settings !== content.settings)
    await writeEngineFile(fs, paths, file);
  await syncNames(fs, paths.memberDirectory);
  return { ...file, isRestart };
}

/** The target's disk may not be mounted, and the member's log or store may be on it. */
async function refuseDanglingLink(fs: FileSystem, directory: string): Promise<void> {
  const path = normalize(directory).replace(/(?<=.)\/$/, "");
  if ((await fs.stat(path)) !== undefined || !(await fs.isElsewhere?.(path))) return;
  const message = `${path} is a link whose target does not exist: mount its disk, or create the target`;
  throw new StorageError("NOT_FOUND", message, { path });
}

/** A leader's snapshot removes the engine's directory. */
function refuseRemovedLog(place: Readonly<Record<"directory" | "path", string>>): void {
  if (pathWithin(place) === undefined) return;
  const { directory, path } = place;
  const message = `--wal-dir ${path} would be removed with ${directory}: choose a path outside it`;
  throw new StorageError("INVALID", message, { path });
}

function wrongEngine(paths: DataDirPaths, owner: string, engine: string): StorageError {
  const message =
    `${paths.path} holds data of the storage engine "${owner}", but --backend is "${engine}". ` +
    "Name the engine of the data, or change it with kvorumutl convert. Nothing was changed.";
  return new StorageError("WRONG_ENGINE", message, { path: paths.engineFile });
}
