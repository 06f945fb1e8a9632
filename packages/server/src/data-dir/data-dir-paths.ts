import { basename, dirname, isAbsolute, join, relative, sep } from "node:path";

/** Where the files of a member stand. */
export interface DataDirPaths {
  readonly path: string;
  readonly memberDirectory: string;
  readonly engineDirectory: string;
  readonly walDirectory: string;
  readonly snapDirectory: string;
  readonly engineFile: string;
}

/** Where the engine's files stand until a snapshot of the leader replaces them. */
export const FIRST_ENGINE_DIRECTORY = "db";

/** The path prefix of the index checkpoint files that belong to this engine directory. */
export function checkpointPath(engineDirectory: string): string {
  return join(dirname(engineDirectory), `checkpoint-${basename(engineDirectory)}`);
}

/** The data directory within a data directory, in which a restore builds `member` until it is whole. */
export function restoringPath(dataDir: string): string {
  return join(dataDir, "restoring");
}

/** Whether --wal-dir names another directory than the default. */
export function isWalApart({ path, walDirectory }: DataDirPaths): boolean {
  return walDirectory !== dataDirPaths(path).walDirectory;
}

/** Exists while a salvage replaces the WAL and the store with those of a new history. */
export function salvagingPath({ memberDirectory }: DataDirPaths): string {
  return join(memberDirectory, "salvaging");
}

/** The way from `directory` to `path`, by their names; undefined where `path` is not within it. */
export function pathWithin({
  directory,
  path,
}: Readonly<Record<"directory" | "path", string>>): string | undefined {
  const way = relative(directory, path);
  return way.split(sep)[0] === ".." || isAbsolute(way) ? undefined : way;
}

/**
 *     <data-dir>/member/engine.json    {"engine":"lmdb","version":1}
 *                       lock           held while a process uses the directory
 *                       db/            the engine's files
 *                       checkpoint-db.*  the store's index, if that is large: a cache
 *                       corruption     a note that the store was found corrupt; optional
 *                       unchecked      a start skipped records that are not checked yet; optional
 *                       last-scrub     when the store last passed a scrub; optional
 *                       revision-times  when each revision was written; optional
 *                       backup-state   what the member has seen of its backup; optional
 *                       forced         the last start had --force-new-cluster; optional
 *                       repairs.json   the last repairs of the store; optional
 *                       corrupt-TIME/  the store before the last repair; optional
 *                       salvaged-TIME/ the data directory before a salvage with a loss; optional
 *                       salvaging      such a salvage has yet to finish its switch; optional
 *                       wal/           the WAL and its lock, unless --wal-dir is given
 *                       snap/          .snap files, databases on their way in, and db, a link
 *                                      that keeps etcd out
 */
export function dataDirPaths(path: string, walDir?: string | undefined): DataDirPaths {
  const memberDirectory = join(path, "member");
  return {
    path,
    memberDirectory,
    engineDirectory: join(memberDirectory, FIRST_ENGINE_DIRECTORY),
    walDirectory: walDir === undefined || walDir === "" ? join(memberDirectory, "wal") : walDir,
    snapDirectory: join(memberDirectory, "snap"),
    engineFile: join(memberDirectory, "engine.json"),
  };
}
