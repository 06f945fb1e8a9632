import { basename, dirname, join } from "node:path";
import {
  BackendError,
  type DirectoryLock,
  type Engine,
  isEngineName,
  lockDirectory,
} from "@kvorum/backends";
import { decodeText, type FileSystem, syncNames } from "@kvorum/base";
import {
  type DataDirPaths,
  dataDirPaths,
  FIRST_ENGINE_DIRECTORY,
  pathWithin,
} from "./data-dir-paths.js";
import { keepEtcdOut, refuseForeignData } from "./foreign-data.js";
import { fromSystemError, StorageError } from "./storage-error.js";
import { refuseUnfinishedRestore } from "./unfinished-restore.js";
import { filesOfStore, refuseUnnamedStore } from "./unnamed-stores.js";
import { hasWal } from "./wal/read-wal.js";

/** A data directory in the hands of this process. */
export interface DataDir extends DataDirPaths {
  /** True when a member ran here before. */
  readonly hasWal: boolean;
  /** The highest that any engine setting has needed here; it never goes down. */
  readonly formatVersion: number;
  /**
   * Switches the engine's directory to `name`, a sibling of the current one, from the next start
   * on. The switch is atomic and durable; the current directory may be removed afterwards.
   * @throws StorageError "NO_SPACE" | "IO"
   */
  useEngineDirectory(name: string): Promise<void>;
  /**
   * Locks the log too, once it exists: a member with another data directory may point --wal-dir at
   * it, and its start would replace the last segment. @throws what `lock` throws
   */
  lockLog(): Promise<void>;
  /** Gives the directory free for another process; idempotent. */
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
  /** Keeps other processes out; `lockDirectory` when absent. A simulated file system needs none. */
  readonly lock?: (directory: string) => Promise<DirectoryLock>;
}

/** The versions of the format that this release opens; ARCHITECTURE.md says what each one is. */
const FORMAT_VERSIONS: readonly number[] = [1, 2, 3];

/** What an advice names where no engine was chosen. */
const DEFAULT_ENGINE = "lmdb";

const ENGINE_DIRECTORY = /^db(-[0-9a-f]+)?$/;

/**
 * Takes the data directory for this process: makes the directories that are missing (0700), makes
 * sure that the data belong to `engine`, and holds the lock until `release`. The log is not created,
 * as its presence says that the member has started once.
 * @throws StorageError "WRONG_ENGINE" | "FOREIGN_DATA" | "EXISTS" | "CORRUPT" | "INVALID", by which no
 *   data were changed; "NO_SPACE" | "IO". What `lock` throws when another process holds the directory.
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
  let making: DirectoryLock | undefined;
  const release = async (): Promise<void> => {
    try {
      await making?.release();
    } finally {
      for (const each of held.toReversed()) await each.release();
    }
  };
  try {
    const { isRestart, directory, version } = await prepare(paths, options);
    if (walDir && !isRestart) making = await lockMaking(fs, walDir, lock).catch(ofLog(walDir));
    return {
      ...paths,
      engineDirectory: join(paths.memberDirectory, directory),
      hasWal: isRestart,
      formatVersion: version,
      async useEngineDirectory(name) {
        try {
          await writeEngineFile(fs, paths, { engine, version, directory: name });
          await fs.syncDirectory(paths.memberDirectory);
        } catch (cause) {
          throw fromSystemError(cause, "write", paths.engineFile);
        }
      },
      async lockLog() {
        held.push(await lock(paths.walDirectory).catch(ofLog(paths.walDirectory)));
        await making?.release();
      },
      release,
    };
  } catch (cause) {
    await release();
    if (cause instanceof BackendError) throw cause;
    throw fromSystemError(cause, "prepare the data directory", dataDir);
  }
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
 * A new log is built beside its final path and then renamed, which two members must not do at once.
 * The lock is another directory beside it, and is removed on release.
 */
async function lockMaking(
  fs: FileSystem,
  walDir: string,
  lock: (directory: string) => Promise<DirectoryLock>,
): Promise<DirectoryLock> {
  const path = join(dirname(walDir), `${basename(walDir)}.lock`);
  const held = await lock(path);
  let isHeld = true;
  return {
    async release() {
      if (!isHeld) return;
      isHeld = false;
      try {
        if ((await fs.stat(path)) === undefined) return;
        const isOwn = (await fs.list(path)).every((name) => name === "lock");
        if (isOwn) await fs.remove(path, { recursive: true });
      } finally {
        await held.release();
      }
    },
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
  { fs, engine, formatVersion = 1 }: OpenDataDirOptions,
): Promise<EngineFile & { readonly isRestart: boolean }> {
  const content = await readEngineFile(fs, paths);
  const owner = content?.engine;
  const directory = content?.directory ?? FIRST_ENGINE_DIRECTORY;
  const isRestart = await hasWal(fs, paths.walDirectory);
  if (owner !== undefined && owner !== engine) throw wrongEngine(paths, owner, engine);
  if (owner === undefined && isRestart) throw unknownEngine(paths);
  const engineDirectory = join(paths.memberDirectory, directory);
  if (!isRestart) refuseRemovedLog({ directory: engineDirectory, path: paths.walDirectory });
  // With a log, a start can tell more: the member may be a new one that was getting its first snapshot.
  const isLost = isRestart
    ? (await fs.stat(engineDirectory)) === undefined
    : (await filesOfStore(fs, engineDirectory)).length === 0;
  if (isLost) await refuseUnnamedStore(fs, { ...paths, engineDirectory });
  await fs.makeDirectory(paths.snapDirectory);
  await keepEtcdOut(fs, paths);
  // The process may have ended before engine.json was durable under its name, which says what to keep.
  await fs.syncDirectory(paths.memberDirectory);
  await fs.makeDirectory(engineDirectory);
  await fs.makeDirectory(dirname(paths.walDirectory));
  const version = Math.max(formatVersion, content?.version ?? 1);
  if (version !== content?.version)
    await writeEngineFile(fs, paths, { engine, version, directory });
  await syncNames(fs, paths.memberDirectory);
  return { isRestart, engine, version, directory };
}

/** A leader's snapshot removes the engine's directory. */
function refuseRemovedLog(place: Readonly<Record<"directory" | "path", string>>): void {
  if (pathWithin(place) === undefined) return;
  const { directory, path } = place;
  const message = `--wal-dir ${path} would be removed with ${directory}: name a place outside it`;
  throw new StorageError("INVALID", message, { path });
}

/** What engine.json says: whose files, and where they stand. */
interface EngineFile {
  readonly engine: string;
  readonly version: number;
  /** A name in the member's directory. */
  readonly directory: string;
}

async function readEngineFile(
  fs: FileSystem,
  { engineFile }: DataDirPaths,
): Promise<EngineFile | undefined> {
  if ((await fs.stat(engineFile)) === undefined) return undefined;
  // People write it again when it was lost.
  const decoded = decodeText(await fs.readFile(engineFile));
  if (decoded.kind === "error") throw damagedEngineFile(engineFile, decoded.message);
  const { text } = decoded;
  let content: { engine?: unknown; version?: unknown; directory?: unknown };
  try {
    content = JSON.parse(text) as typeof content;
  } catch (cause) {
    throw damagedEngineFile(engineFile, `holds no JSON: ${JSON.stringify(text)}`, cause);
  }
  const { version } = content;
  if (typeof version !== "number" || !FORMAT_VERSIONS.includes(version)) {
    const what = `has version ${JSON.stringify(version)}, 1 to ${FORMAT_VERSIONS.at(-1)} was expected`;
    throw damagedEngineFile(engineFile, `${what}: was it written by a newer Kvorum?`);
  }
  if (typeof content.engine !== "string" || content.engine === "") {
    throw damagedEngineFile(engineFile, "names no engine");
  }
  const { engine, directory = FIRST_ENGINE_DIRECTORY } = content;
  if (typeof directory !== "string" || !ENGINE_DIRECTORY.test(directory)) {
    throw damagedEngineFile(engineFile, `names no directory: ${JSON.stringify(directory)}`);
  }
  return { engine, version, directory };
}

/** In one step, so that no start ever finds half of it. */
async function writeEngineFile(
  fs: FileSystem,
  { engineFile }: DataDirPaths,
  { engine, version, directory }: EngineFile,
): Promise<void> {
  const temporary = `${engineFile}.tmp`;
  const place = directory === FIRST_ENGINE_DIRECTORY ? {} : { directory };
  const text = `${JSON.stringify({ engine, version, ...place })}\n`;
  await fs.writeFile(temporary, Buffer.from(text));
  await fs.rename(temporary, engineFile);
}

function wrongEngine(paths: DataDirPaths, owner: string, engine: string): StorageError {
  const message =
    `${paths.path} holds data of the storage engine "${owner}", but --backend is ` +
    `"${engine}". Start with ${flagFor(owner)}; or, to change the engine, save a snapshot ` +
    "(kvorumctl snapshot save FILE) and restore it into a new directory " +
    `(kvorumutl snapshot restore FILE --backend ${engine} --data-dir DIR). One member of several ` +
    "is removed and added again instead. Nothing was changed.";
  return new StorageError("WRONG_ENGINE", message, { path: paths.engineFile });
}

/** Of somebody's own engine the directory knows the name, but not the module. */
function flagFor(engine: string): string {
  return isEngineName(engine) ? `--backend ${engine}` : "--backend and the path or package of it";
}

function unknownEngine(paths: DataDirPaths): StorageError {
  const message =
    `${paths.walDirectory} holds a log, but ${paths.engineFile} is missing, so the storage engine of the ` +
    "data is unknown. If the log belongs to another data directory, name another --wal-dir; if " +
    "the file was lost, write it again. Nothing was changed.";
  return new StorageError("WRONG_ENGINE", message, { path: paths.engineFile });
}

function damagedEngineFile(path: string, what: string, cause?: unknown): StorageError {
  const message = `${path} ${what}; it should be {"engine":"NAME","version":1}, or version 3 after values=zstd`;
  return new StorageError("CORRUPT", message, { path, cause });
}
