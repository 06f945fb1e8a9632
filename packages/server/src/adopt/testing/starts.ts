import { readBoltFile } from "@kvorum/backends/boltfile";
import { assert, type FileSystem, type MemoryFileSystem } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { closeDisk, openDisk } from "../../boot/open-disk.js";
import { bootOptions } from "../../boot/testing/boot-options.js";
import { fileEngine } from "../../convert/testing/file-engine.js";
import { recordingLogger } from "../../observe/testing/recording-logger.js";
import { receivedDatabasePath } from "../../state/install-snapshot.js";
import { hasEtcdDatabase } from "../../storage/foreign-data.js";
import { SnapStore } from "../../storage/snap-files/snap-store.js";
import { readValidSnapshots, readWal } from "../../storage/wal/read-wal.js";
import { type AdoptOptions, adoptDataDir } from "../adopt-data-dir.js";
import { convertToEtcd, finishReturn, type ToEtcdOptions } from "../convert-to-etcd.js";
import {
  DATABASE,
  type DirectoryContent,
  etcdDirectory,
  PATHS,
  recordsOf,
  TERM,
  writeDatabase,
} from "./etcd-directory.js";

export const NO_LOCK = { release: async () => {} };
export const COMMON = {
  ...{ dataDir: PATHS.path, walDir: undefined, walSegmentBytes: 4096, quotaBytes: undefined },
  ...{ lockDirectory: async () => NO_LOCK, clock: nodeClock, logger: recordingLogger() },
};

export function adopt(fs: FileSystem, given: Partial<AdoptOptions> = {}) {
  return adoptDataDir({
    ...{ ...COMMON, fs, engine: fileEngine("new", fs), scope: "any", learnersMax: 1 },
    fileLocks: { tryLock: () => NO_LOCK, isFlocked: () => false },
    peerClient: { getVersion: () => Promise.reject(new Error("connection refused")) },
    ...given,
  });
}

export function goBack(fs: FileSystem, given: Partial<ToEtcdOptions> = {}) {
  return convertToEtcd({ ...COMMON, fs, from: fileEngine("new", fs), ...given });
}

/** What a start of Kvorum finds, after an adoption if the directory is etcd's. */
export async function kvorumFinds(fs: FileSystem) {
  if (await hasEtcdDatabase(fs, PATHS)) await adopt(fs);
  const disk = await openDisk(bootOptions({ ...COMMON, fs, engine: fileEngine("new", fs) }));
  const { memberId, clusterId, hardState, entries, compacted } = disk.log;
  const records = await recordsOf(await disk.backend.view());
  await disk.backend.close();
  await closeDisk(disk);
  const lastIndex = compacted.index + entries.length;
  return { memberId, clusterId, term: hardState.term, vote: hardState.vote, lastIndex, records };
}

export async function recordsIn(fs: FileSystem, path: string) {
  return recordsOf(await readBoltFile(await fs.open(path, "read")));
}

/** The same for etcd, after the way back if the directory is Kvorum's. */
export async function etcdFinds(fs: FileSystem) {
  if (!(await finishReturn({ ...COMMON, fs }))) await goBack(fs);
  const directory = PATHS.walDirectory;
  const valid = await readValidSnapshots(fs, directory);
  const snapshot = valid.at(-1)!;
  const { found } = await new SnapStore({ fs, directory: PATHS.snapDirectory }).loadNewest(valid);
  assert(found?.snapshot.metadata.index === snapshot.index, "etcd 3.6 and 3.7 begin alike");
  const { metadata, hardState, entries } = await readWal({ fs, directory, snapshot });
  const received = receivedDatabasePath(PATHS, snapshot.index);
  const records = await recordsIn(fs, (await fs.stat(received)) ? received : DATABASE);
  const lastIndex = snapshot.index + entries.length;
  return { ...metadata, term: hardState.term, vote: hardState.vote, lastIndex, records };
}

export const ownFiles = async (fs: FileSystem) =>
  (await fs.list(PATHS.memberDirectory)).filter((name) => /^(db|engine.json$|switch)/.test(name));

export async function adopted(content?: DirectoryContent): Promise<MemoryFileSystem> {
  const fs = await etcdDirectory(content);
  await adopt(fs);
  return fs;
}

export async function withReceived(): Promise<MemoryFileSystem> {
  const fs = await etcdDirectory({ receivedIndex: 30 });
  await writeDatabase(fs, receivedDatabasePath(PATHS, 30), { position: { index: 30, term: TERM } });
  return fs;
}
