// A small data directory as etcd leaves it, on a simulated file system.
import { dirname, join } from "node:path";
import { mvccpb, raftinternalpb } from "@kvorum/api";
import { BUCKETS, createMemoryEngine, type Op, type View } from "@kvorum/backends";
import { writeBoltFileTo } from "@kvorum/backends/boltfile";
import { type FileSystem, hexId, MemoryFileSystem, syncNames, utf8 } from "@kvorum/base";
import { encodeRevisionKey } from "@kvorum/mvcc";
import { type ConfChangeType, type Entry, EntryType, encodeConfChange } from "@kvorum/raft";
import { dataDirPaths } from "../../../data-dir/data-dir-paths.ts";
import { SnapStore } from "../../../data-dir/snap-files/snap-store.ts";
import { type Position, writePosition } from "../../../data-dir/stores/position.ts";
import { Wal } from "../../../data-dir/wal/wal.ts";
import { confStateOf } from "../../../replication/consensus/open-raft-node.ts";
import { type ClusterMember, memberToJson } from "../../../shared/cluster/cluster-member.ts";

export const PATHS = dataDirPaths("/data");
export const DATABASE = join(PATHS.snapDirectory, "db");
export const TERM = 2;
export const SNAPSHOT_INDEX = 10;

export function memberOf(id: number, isLearner = false): ClusterMember {
  return { id: BigInt(id), peerUrls: [`http://m${id}`], isLearner, name: "", clientUrls: [] };
}

const FOUNDERS = [1, 2, 3].map((id) => memberOf(id));

export interface DatabaseContent {
  readonly position?: Position;
  readonly version?: string;
  readonly members?: readonly ClusterMember[];
  readonly txid?: bigint;
  /** The bucket "key". Absent: a revision for each entry up to the position. */
  readonly revisions?: readonly Op[];
  /** Written last. */
  readonly more?: readonly Op[];
}

export type EntryContent = Pick<Entry, "type" | "data">;

export interface DirectoryContent extends DatabaseContent {
  /** By index; the other entries up to 20 are empty. */
  readonly entries?: Readonly<Record<number, EntryContent>>;
  /** The index of a leader's snapshot, which the WAL records last. */
  readonly receivedIndex?: number;
}

/** Member 1 of three. Its WAL has a snapshot at 10 and entries up to 20; its database is at 15. */
export async function etcdDirectory(content: DirectoryContent = {}): Promise<MemoryFileSystem> {
  const fs = new MemoryFileSystem({ hasJournal: false });
  await fs.makeDirectory(PATHS.snapDirectory);
  await writeDatabase(fs, DATABASE, content);
  const metadata = { memberId: 1n, clusterId: 77n };
  const wal = await Wal.create({ fs, directory: PATHS.walDirectory, metadata, segmentBytes: 4096 });
  const entries = Array.from({ length: 20 }, (_, i) => ({
    index: i + 1,
    term: TERM,
    type: EntryType.Normal,
    data: new Uint8Array(0),
    ...content.entries?.[i + 1],
  }));
  await wal.append({ term: TERM, vote: 3n, commit: 12 }, entries, { sync: true });
  const saveSnapshot = async (index: number): Promise<void> => {
    const snapshot = { index, term: TERM, confState: confStateOf(FOUNDERS) };
    const snaps = new SnapStore({ fs, directory: PATHS.snapDirectory });
    await snaps.save({ ...snapshot, members: FOUNDERS });
    await wal.saveSnapshot(snapshot);
  };
  await saveSnapshot(SNAPSHOT_INDEX);
  if (content.receivedIndex !== undefined) {
    await saveSnapshot(content.receivedIndex);
    await wal.append({ term: TERM, vote: 3n, commit: content.receivedIndex }, [], { sync: true });
  }
  await wal.close();
  await syncNames(fs, PATHS.snapDirectory);
  return fs;
}

export async function writeDatabase(
  fs: FileSystem,
  path: string,
  content: DatabaseContent,
): Promise<void> {
  const store = await createMemoryEngine().open({ directory: path });
  await store.commit(databaseOps(content));
  const file = await fs.open(path, "create");
  await writeBoltFileTo(await store.view(), file, { txid: content.txid ?? 1n });
  await file.sync().finally(() => file.close());
  await fs.syncDirectory(dirname(path));
}

export function databaseOps(content: DatabaseContent): Op[] {
  const { position = { index: 15, term: TERM }, version = "3.6.0", members = FOUNDERS } = content;
  const revisionOf = (i: number): Op => {
    const revision = { createRevision: i + 2, modRevision: i + 2, version: 1, lease: 0n };
    const value = mvccpb.KeyValue.encode({ key: utf8(`k${i}`), value: utf8("v"), ...revision });
    return { bucket: "key", key: encodeRevisionKey(i + 2, 0), value: value.finish() };
  };
  const { revisions = Array.from({ length: position.index }, (_, i) => revisionOf(i)) } = content;
  const ops = [...revisions];
  for (const member of members) {
    ops.push({ bucket: "members", key: utf8(hexId(member.id)), value: utf8(memberToJson(member)) });
  }
  if (version) ops.push({ bucket: "cluster", key: utf8("clusterVersion"), value: utf8(version) });
  writePosition((bucket, key, value) => ops.push({ bucket, key, value }), position);
  return [...ops, ...(content.more ?? [])];
}

export function requestEntry(
  request: Parameters<typeof raftinternalpb.InternalRaftRequest.fromPartial>[0],
): EntryContent {
  const { InternalRaftRequest } = raftinternalpb;
  const data = InternalRaftRequest.encode(InternalRaftRequest.fromPartial(request)).finish();
  return { type: EntryType.Normal, data };
}

/** @param more JSON fields to add to the member's */
export function changeEntry(type: ConfChangeType, member: ClusterMember, more = ""): EntryContent {
  const context = utf8(`${memberToJson(member).slice(0, -1)}${more}}`);
  return encodeConfChange({ id: 0n, type, nodeId: member.id, context });
}

export async function recordsOf(view: Pick<View, "scan">): Promise<string[]> {
  const records: string[] = [];
  for (const bucket of BUCKETS) {
    for await (const { keys, values } of view.scan(bucket)) {
      records.push(...keys.map((key, i) => `${bucket} ${key.join()} ${values[i]!.join()}`));
    }
  }
  return records;
}

/** The path and content of everything below a directory. */
export async function filesOf(fs: FileSystem, directory = PATHS.path): Promise<string[]> {
  const files = [directory];
  for (const path of (await fs.list(directory)).map((name) => join(directory, name))) {
    if ((await fs.stat(path))?.isDirectory) files.push(...(await filesOf(fs, path)));
    else files.push(`${path} ${(await fs.readFile(path)).toString("base64")}`);
  }
  return files;
}
