import { readBoltFile } from "@kvorum/backends/boltfile";
import type { FileSystem, MemoryFileSystem } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { verifiedView } from "@kvorum/mvcc";
import type { Entry, HardState } from "@kvorum/raft";
import { closeDisk, openDisk } from "../../../boot/open-disk.ts";
import { bootOptions } from "../../../boot/testing/boot-options.ts";
import { dataDirPaths } from "../../../data-dir/data-dir-paths.ts";
import { hasEtcdDatabase } from "../../../data-dir/foreign-data.ts";
import type { Position } from "../../../data-dir/stores/position.ts";
import { receivedDatabasePath } from "../../../data-dir/stores/received-marks.ts";
import { texts } from "../../../data-dir/wal/test-support.ts";
import { recordingLogger } from "../../../shared/observe/testing/recording-logger.ts";
import { fileEngine } from "../../convert/testing/file-engine.ts";
import { type AdoptOptions, adoptDataDir } from "../adopt-data-dir.ts";
import { convertToEtcd, finishReturn, type ToEtcdOptions } from "../convert-to-etcd.ts";
import { readStoreState } from "../store-state.ts";
import {
  DATABASE,
  type DirectoryContent,
  etcdDirectory,
  PATHS,
  recordsOf,
  TERM,
  writeDatabase,
} from "./etcd-directory.ts";
import { readAsEtcd } from "./etcd-start.ts";

export const NO_LOCK = { release: async () => {} };
export const COMMON = {
  dataDir: PATHS.path,
  walDir: undefined,
  walSegmentBytes: 4096,
  quotaBytes: undefined,
  lockDirectory: async () => NO_LOCK,
  clock: nodeClock,
  logger: recordingLogger(),
};

export function adopt(fs: FileSystem, given: Partial<AdoptOptions> = {}) {
  return adoptDataDir({
    ...COMMON,
    fs,
    engine: fileEngine("new", fs),
    scope: "any",
    learnersMax: 1,
    fileLocks: { tryLock: () => NO_LOCK, isFlocked: () => false },
    peerClient: { getVersion: () => Promise.reject(new Error("connection refused")) },
    ...given,
  });
}

export function goBack(fs: FileSystem, given: Partial<ToEtcdOptions> = {}) {
  return convertToEtcd({ ...COMMON, fs, from: fileEngine("new", fs), ...given });
}

/** What a start of Kvorum finds, after an adoption if the directory is etcd's. */
export async function kvorumFinds(fs: FileSystem, walDir?: string) {
  if (await hasEtcdDatabase(fs, PATHS)) await adopt(fs, { walDir });
  const engine = fileEngine("new", fs);
  const disk = await openDisk(bootOptions({ ...COMMON, fs, walDir, engine }));
  const { memberId, clusterId, hardState, entries, compacted } = disk.log;
  const records = await recordsOf(verifiedView(await disk.backend.view()));
  await disk.backend.close();
  await closeDisk(disk);
  const log = logOf({ hardState, snapshot: compacted, entries }, disk.position.index);
  return { memberId, clusterId, ...log, records };
}

export async function recordsIn(fs: FileSystem, path: string) {
  return recordsOf(await readBoltFile(await fs.open(path, "read")));
}

/** The same for etcd, after the way back if the directory is Kvorum's. */
export async function etcdFinds(fs: FileSystem, walDir?: string) {
  if (!(await finishReturn({ ...COMMON, fs, walDir }))) await goBack(fs, { walDir });
  const log = await readAsEtcd(fs, dataDirPaths(PATHS.path, walDir));
  const received = receivedDatabasePath(PATHS, log.snapshot.index);
  const path = (await fs.stat(received)) ? received : DATABASE;
  const { position } = await readStoreState(await readBoltFile(await fs.open(path, "read")));
  return { ...log.metadata, ...logOf(log, position.index), records: await recordsIn(fs, path) };
}

interface RaftLog {
  readonly hardState: HardState;
  readonly snapshot: Position;
  readonly entries: readonly Entry[];
}

/** What matters of a Raft log, wherever it begins. What the store has counts as committed. */
export function logOf({ hardState, snapshot, entries }: RaftLog, applied: number) {
  const { index: lastIndex, term: lastTerm } = entries.at(-1) ?? snapshot;
  const pending = texts(entries.filter(({ index }) => index > applied));
  const commit = Math.max(hardState.commit, applied);
  return { ...hardState, commit, applied, lastIndex, lastTerm, pending };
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
