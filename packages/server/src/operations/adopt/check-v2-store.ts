// etcd up to 3.6 keeps its v2 store outside the database: a start loads it from a .snap file, and
// replays the WAL from there. Kvorum reads neither, so it would lose the v2 keys.
import { join } from "node:path";
import { messageOf } from "@kvorum/base";
import type { MemberOptions } from "../../boot/member-options.ts";
import type { DataDirPaths } from "../../data-dir/data-dir-paths.ts";
import { bySnapshot, etcdDatabasePath } from "../../data-dir/foreign-data.ts";
import { decodeStore, type SnapMembership } from "../../data-dir/snap-files/membership-json.ts";
import { type LoadedSnap, SnapStore, snapName } from "../../data-dir/snap-files/snap-store.ts";
import { StorageError } from "../../data-dir/storage-error.ts";
import type { Position } from "../../data-dir/stores/position.ts";
import { readValidSnapshots } from "../../data-dir/wal/read-wal.ts";
import { eventsOf, type LogSummary, summarizeLog } from "./log-summary.ts";

export type V2CheckOptions = Pick<MemberOptions, "fs" | "engine" | "logger">;

/** What the check is about. */
export interface V2Subject {
  readonly paths: DataDirPaths;
  /** The database's position. */
  readonly position: Position;
  readonly log: LogSummary;
  /** The Y of the cluster version 3.Y. */
  readonly minor: number;
}

/** What etcd builds its v2 store from. */
export interface V2Sources {
  /** From the .snap file of the log's start; undefined if there is none. */
  readonly snap: SnapMembership | undefined;
  readonly log: LogSummary;
}

interface Start {
  readonly file: LoadedSnap | undefined;
  readonly log: LogSummary;
}

/** @throws StorageError "INVALID" if the member has v2 keys, or may have some */
export async function checkV2Store(
  options: V2CheckOptions,
  subject: V2Subject,
): Promise<V2Sources> {
  const { file, log } = await findStart(options, subject);
  const otherwise = bySnapshot(options.engine.name);
  const remedy = `Copy the v2 keys that you need to v3. Then, to leave the rest behind, ${otherwise}`;
  for (const { index, reason } of eventsOf(log, "unreadable")) {
    const v2Request = /^the entry is (.*) of etcd's v2 API/.exec(reason)?.[1];
    if (v2Request !== undefined) {
      throw refusal(`its log has requests of the v2 API, such as ${v2Request}. ${remedy}`);
    }
    const what = `entry ${index} of the log can't be read (${reason})`;
    throw refusal(`${what}. To do without the log, ${otherwise}`);
  }
  if (file === undefined || file.snapshot.data.length === 0) return { snap: undefined, log };
  const { v2Key, ...snap } = decodeStore(file.snapshot.data);
  if (v2Key === undefined) return { snap, log };
  throw refusal(`it has keys of the v2 API, such as ${JSON.stringify(v2Key)}. ${remedy}`);
}

/**
 * Without a readable .snap file for the newest snapshot, etcd 3.5 and 3.6 start from an older one,
 * or from the first entry. etcd 3.7 needs none. Source: etcd's recoverSnapshot.
 */
async function findStart(options: V2CheckOptions, subject: V2Subject): Promise<Start> {
  const { fs, logger } = options;
  const { paths, log, minor } = subject;
  if (log.start.index === 0) return { file: undefined, log };
  const snaps = new SnapStore({ fs, directory: paths.snapDirectory });
  const { found, broken } = await snaps.loadNewest([log.start]);
  if (found !== undefined) return { file: found, log };
  const path = join(paths.snapDirectory, snapName(log.start));
  const problem = broken.find((file) => file.path === path)?.error.message ?? `${path} is missing`;
  const older = minor >= 7 ? undefined : await findOlderStart(options, subject, snaps);
  // etcd 3.6 doesn't run with v2 keys, so only an older cluster may have had some in that file.
  if (typeof older === "string" && minor < 6) {
    const database = etcdDatabasePath(paths);
    throw refusal(
      `its newest .snap file can't be read (${problem}), and ${older}, so it is unknown whether it ` +
        "has keys of the v2 API. Put the file back, or replace this member. To found a new cluster " +
        `without v2 keys and the last writes, run kvorumutl snapshot restore ${database} ` +
        "--skip-hash-check --data-dir NEW_DIR",
    );
  }
  logger.warn("adopting without the newest .snap file", { path, error: problem });
  return typeof older === "object" ? older : { file: undefined, log };
}

/** @returns why there is none, if there is none */
async function findOlderStart(
  { fs }: V2CheckOptions,
  { paths, position, log }: V2Subject,
  snaps: SnapStore,
): Promise<Start | string> {
  const lacking = "the WAL lacks the entries since an older one";
  try {
    const valid = await readValidSnapshots(fs, paths.walDirectory);
    const { found } = await snaps.loadNewest(valid.filter(({ index }) => index < log.start.index));
    const start = found?.snapshot.metadata ?? { index: 0, term: 0 };
    const older = await summarizeLog(
      { fs, dataDir: paths },
      { applied: position.index, chooseStart: () => start },
    );
    // If the newest snapshot is a leader's, the entries before it are not the cluster's history.
    return older.termAt(log.start.index) === log.start.term ? { file: found, log: older } : lacking;
  } catch (error) {
    if (!(error instanceof StorageError)) throw error;
    return error.code === "IO" ? messageOf(error) : lacking;
  }
}

function refusal(message: string): StorageError {
  return new StorageError("INVALID", message);
}
