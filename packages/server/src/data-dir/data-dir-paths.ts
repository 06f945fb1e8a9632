// The layout of a data directory. Other modules take the names of its files from here.
import { basename, dirname, isAbsolute, join, relative, sep } from "node:path";
import { hex16, type LogIndex } from "@kvorum/base";

/** What `<data-dir>/member/` may hold. A name that ends with "-" begins the names of several. */
export const MEMBER_FILES = {
  /** Names the engine and the store in use: {"engine":"lmdb","version":1}. */
  engineFile: "engine.json",
  /** Held while a process uses the directory. */
  lock: "lock",
  /** The engine's files, until a staged store replaces them; see `storeName`. */
  firstStore: "db",
  /** Followed by a store's name: its index, if that is large. It is a cache. */
  checkpoint: "checkpoint-",
  /** The WAL and its lock, unless --wal-dir is given. See also wal/history-mark.ts. */
  wal: "wal",
  /** The .snap files, and what `SNAP_FILES` lists. */
  snap: "snap",

  // Markers of doubt or of unfinished work.
  /** The store was found corrupt, so the next start checks all of it. */
  corruption: "corruption",
  /** A start has skipped records that are not checked yet. */
  unchecked: "unchecked",
  /** The last start had --force-new-cluster. */
  forced: "forced",
  /** The member has begun to join or found a cluster with --join, and has not served yet. */
  joining: "joining",
  /** The member was restored, and has not served yet; see revision-jump.ts. */
  jumping: "jumping",
  /** The directory is changing hands between etcd and Kvorum. */
  switching: "switching",
  /** A salvage is replacing the WAL and the store with those of a new history. */
  salvaging: "salvaging",
  /** The next start moves the data aside, and joins anew; see set-aside.ts. */
  replacing: "replacing",

  // Records that a member can do without.
  /** When the store last passed a scrub. */
  lastScrub: "last-scrub",
  /** When each revision was written. */
  revisionTimes: "revision-times",
  /** What the member has seen of its backup. */
  backupState: "backup-state",
  /** What the other members have last said about their space. */
  peerCapacities: "peer-capacities.json",
  /** The last repairs of the store. */
  repairs: "repairs.json",

  // Kept for the operator, who may delete them.
  /** Followed by a time: the store before the last repair. */
  oldStore: "corrupt-",
  /** Followed by a time: the data directory before a salvage with a loss. */
  salvaged: "salvaged-",
  /** Followed by a time: the data directory of a former id of this member. */
  replaced: "replaced-",
  /** etcd's database from before the adoption. */
  keptDatabase: "etcd-backup.db",
} as const;

/** These describe the member's history, and must not be applied to a new one. */
export const FILES_OF_HISTORY: readonly string[] = [
  MEMBER_FILES.revisionTimes,
  MEMBER_FILES.backupState,
  MEMBER_FILES.lastScrub,
  MEMBER_FILES.peerCapacities,
  MEMBER_FILES.unchecked,
  MEMBER_FILES.joining,
  MEMBER_FILES.jumping,
];

/** What `member/snap/` may hold beside the .snap files. */
export const SNAP_FILES = {
  /** etcd's database. In Kvorum's directory it is a link to `note`, which keeps etcd out. */
  etcdDatabase: "db",
  note: "no-database",
  /** Follows an index: a leader's snapshot in etcd's format. */
  receivedDatabase: ".snap.db",
  /** Follows a store's name: the marker that this staged store is complete. */
  complete: ".received",
  /** Begins the name of any file that is being written. A start removes those, as etcd's does. */
  temporary: "tmp",
  /** Begins the name of a temporary store, to which the WAL or a backup's log is applied. */
  replay: "tmp-kvorum-replay-",
} as const;

/**
 * How the name of a staged store ends, by its purpose. The second suffix is taken if the store in
 * use has the first. Stores that arrive from a leader count their arrivals from 1 instead. All
 * names have one form, so every release removes a store that another has left unfinished.
 */
export const STORE_SUFFIXES = {
  database: ["", "0"],
  conversion: ["c0", "c1"],
  adoption: ["c0", "c1"],
  repair: ["e0", "e1"],
  salvage: ["e2", "e3"],
  restore: ["e4", "e5"],
} as const;

/** The name of a store that was built at `index`. @param suffix hexadecimal digits */
export function storeName(index: LogIndex, suffix: string): string {
  return `${MEMBER_FILES.firstStore}-${hex16(index)}${suffix}`;
}

/** Where the files of a member stand. */
export interface DataDirPaths {
  readonly path: string;
  readonly memberDirectory: string;
  readonly engineDirectory: string;
  readonly walDirectory: string;
  readonly snapDirectory: string;
  readonly engineFile: string;
}

/** `engineDirectory` is that of the first store; `openDataDir` finds the one in use. */
export function dataDirPaths(path: string, walDir?: string | undefined): DataDirPaths {
  const member = { memberDirectory: join(path, "member") };
  return {
    path,
    ...member,
    engineDirectory: memberPath(member, "firstStore"),
    walDirectory: walDir || memberPath(member, "wal"),
    snapDirectory: memberPath(member, "snap"),
    engineFile: memberPath(member, "engineFile"),
  };
}

export function memberPath(
  { memberDirectory }: Pick<DataDirPaths, "memberDirectory">,
  file: keyof typeof MEMBER_FILES,
): string {
  return join(memberDirectory, MEMBER_FILES[file]);
}

/** The path prefix of the index checkpoint files that belong to this engine directory. */
export function checkpointPath(engineDirectory: string): string {
  return join(dirname(engineDirectory), MEMBER_FILES.checkpoint + basename(engineDirectory));
}

/** The data directory within a data directory, in which a restore builds `member` until it is whole. */
export function restoringPath(dataDir: string): string {
  return join(dataDir, "restoring");
}

/** Whether --wal-dir names another directory than the default. */
export function isWalApart(paths: DataDirPaths): boolean {
  return paths.walDirectory !== memberPath(paths, "wal");
}

/** The way from `directory` to `path`, by their names; undefined where `path` is not within it. */
export function pathWithin({
  directory,
  path,
}: Readonly<Record<"directory" | "path", string>>): string | undefined {
  const way = relative(directory, path);
  return way.split(sep)[0] === ".." || isAbsolute(way) ? undefined : way;
}
