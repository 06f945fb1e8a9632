// Hands a data directory from etcd to Kvorum, and back. In both directions one rename onto snap/db
// is the switch. Before it the old owner's files are intact, and after it the new owner's are.
//
//   to Kvorum:  mark -> engine.json -> link the database -> note onto snap/db -> unmark
//   to etcd:    mark -> database onto snap/db -> remove engine.json and the store -> unmark
//
// The mark tells an interrupted switch from files that somebody copied back
// (data-dir/foreign-data.ts).

import { removeIfPresent } from "@kvorum/base";
import { memberPath } from "../../data-dir/data-dir-paths.ts";
import {
  etcdDatabasePath,
  keepEtcdOut,
  noteDirectoryPath,
  writeKeepOut,
} from "../../data-dir/foreign-data.ts";
import type { StoredEngine } from "../../data-dir/stores/engine-file.ts";
import { readReceivedMarks, removeMark } from "../../data-dir/stores/received-marks.ts";
import type { LockedDirectory, StagedStore } from "../../data-dir/stores/staged-store.ts";
import { findLeftovers } from "../../data-dir/stores/unnamed-stores.ts";
import { keepDatabase } from "./keep-database.ts";

/**
 * @param staged must be durable
 * @param database the path of the file that it was made from
 * @returns where that file is kept
 */
export async function switchToKvorum(
  locked: LockedDirectory,
  {
    staged,
    engine,
    database,
  }: { readonly staged: StagedStore; readonly engine: StoredEngine; readonly database: string },
): Promise<string> {
  const { fs, dataDir } = locked;
  // A leader's snapshot. etcd's next start would rename it just so.
  if (database !== etcdDatabasePath(dataDir)) {
    await fs.rename(database, etcdDatabasePath(dataDir));
    await fs.syncDirectory(dataDir.snapDirectory);
  }
  await mark(locked);
  await staged.commit(engine);
  const kept = await keepDatabase(fs, dataDir);
  await writeKeepOut(fs, dataDir);
  await keepEtcdOut(fs, dataDir);
  await fs.syncDirectory(dataDir.memberDirectory);
  return kept;
}

/**
 * Call `removeKvorumFiles` afterwards. etcd may start at once, so the WAL must be closed.
 * @param database a durable bbolt file in snap/
 */
export async function switchToEtcd(locked: LockedDirectory, database: string): Promise<void> {
  await mark(locked);
  await locked.fs.rename(database, etcdDatabasePath(locked.dataDir));
  await locked.fs.syncDirectory(locked.dataDir.snapDirectory);
}

/** Removes Kvorum's stores from a directory that is etcd's. A link or a mount stays. */
export async function removeKvorumFiles(locked: LockedDirectory): Promise<void> {
  const { fs, dataDir } = locked;
  // A process may have been killed before its rename was durable.
  await fs.syncDirectory(dataDir.snapDirectory);
  await removeIfPresent(fs, dataDir.engineFile);
  await fs.syncDirectory(dataDir.memberDirectory);
  for (const { name } of await readReceivedMarks(locked)) await removeMark(locked, name);
  for (const path of await findLeftovers(locked, [])) {
    if (!(await fs.isElsewhere?.(path))) await fs.remove(path, { recursive: true });
  }
  const note = noteDirectoryPath(dataDir);
  await removeIfPresent(fs, note, { recursive: true });
  await removeIfPresent(fs, memberPath(dataDir, "switching"));
  await fs.syncDirectory(dataDir.memberDirectory);
}

async function mark({ fs, dataDir }: LockedDirectory): Promise<void> {
  await fs.writeFile(memberPath(dataDir, "switching"), new Uint8Array(0));
  await fs.syncDirectory(dataDir.memberDirectory);
}
