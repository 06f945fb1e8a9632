import {
  assert,
  type ClusterId,
  type LogIndex,
  type MemberId,
  type Term,
  utf8,
} from "@kvorum/base";
import {
  ConfChangeType,
  type ConfState,
  type Entry,
  encodeConfChange,
  type HardState,
} from "@kvorum/raft";
import { type History, HistoryBuilder } from "../../../data-dir/history/history.ts";
import type { SummarizedWal } from "../../../data-dir/judge/wal-summary.ts";
import { SEGMENT_BYTES } from "../../../data-dir/limits.ts";
import { Wal } from "../../../data-dir/wal/wal.ts";
import { type ClusterMember, memberToJson } from "../../../shared/cluster/cluster-member.ts";
import { clusterId, memberId } from "../../../shared/cluster/ids.ts";
import type { InitialCluster } from "../../../shared/config/initial-cluster.ts";
import { serverLimits } from "../../../shared/limits.ts";
import type { ReplicationOptions } from "../../replication-options.ts";
import { LogWrites, type LogWritesOptions } from "./log-writes.ts";

/** The Raft log, opened or newly created. */
export interface OpenedRaftLog {
  readonly wal: Wal;
  readonly memberId: MemberId;
  readonly clusterId: ClusterId;
  readonly hardState: HardState;
  /** The log begins after this. */
  readonly compacted: { readonly index: LogIndex; readonly term: Term };
  /** Configuration at `compacted`, when a snapshot record gives it. */
  readonly confState: ConfState | undefined;
  /**
   * For the core only, which empties this array: it may hold 100 MB, mostly needed only briefly.
   */
  readonly entries: Entry[];
  /**
   * Normal entries up to this index were loaded without data, to save memory. All are committed.
   */
  readonly unloadedTo?: LogIndex;
  /** Up to the last entry, without sums. */
  readonly history: History;
  readonly writes: LogWrites;
}

/** The options for opening an existing WAL. */
export type LogOptions = Pick<
  ReplicationOptions,
  "fs" | "clock" | "unsafeNoSync" | "walSegmentBytes"
> &
  Partial<Pick<ReplicationOptions, "engine">> &
  LogWritesOptions;

/** How much of the entries' data a start keeps in memory. */
export const LOG_LOADING = {
  bytesMax: serverLimits.logMemoryBytesMax,
  entryOverheadBytes: serverLimits.entryOverheadBytes,
};

/**
 * Opens a WAL for appending, once it is judged to fit the store. Entries that the engine already
 * has are skipped when they are applied.
 * @param summary read with `LOG_LOADING`
 * @param applied the engine has the entries up to here
 * @throws StorageError "NO_SPACE" | "IO"
 */
export async function openRaftLog(
  options: LogOptions,
  { start, collected, history }: SummarizedWal,
  { walDir, applied }: { readonly walDir: string; readonly applied: LogIndex },
): Promise<OpenedRaftLog> {
  const { logger } = options;
  const compacted = { index: start.index, term: start.term };
  const writes = new LogWrites(options);
  const opened = await Wal.open({
    ...walOptions(options, writes),
    directory: walDir,
    snapshot: compacted,
    loading: { ...LOG_LOADING, applied },
    collected,
  });
  if (opened.repair !== undefined) {
    logger.warn("repaired a torn tail of the write-ahead log", { ...opened.repair });
  }
  return {
    wal: opened.wal,
    memberId: opened.metadata.memberId,
    clusterId: opened.metadata.clusterId,
    hardState: opened.hardState,
    compacted,
    confState: start.confState,
    entries: opened.entries,
    unloadedTo: opened.unloadedTo,
    history,
    writes,
  };
}

/** Creates an empty WAL for a member that joins a running cluster. The leader fills it. */
export async function createJoiningRaftLog(
  options: ReplicationOptions,
  walDir: string,
  { clusterId: cluster, self }: { clusterId: ClusterId; self: Pick<ClusterMember, "id"> },
): Promise<OpenedRaftLog> {
  const writes = new LogWrites(options);
  const metadata = { memberId: self.id, clusterId: cluster };
  const wal = await Wal.create({ ...walOptions(options, writes), directory: walDir, metadata });
  return {
    wal,
    memberId: self.id,
    clusterId: cluster,
    hardState: { term: 0, vote: 0n, commit: 0 },
    compacted: { index: 0, term: 0 },
    confState: undefined,
    entries: [],
    history: new HistoryBuilder().build(),
    writes,
  };
}

/**
 * Creates the WAL of a new cluster: one conf change for each initial member, in ascending id,
 * committed from the start. Every member builds the identical log.
 */
export async function createRaftLog(
  options: ReplicationOptions,
  { walDir, members: named }: { readonly walDir: string; readonly members: InitialCluster },
): Promise<OpenedRaftLog> {
  const { initialClusterToken } = options;
  const members = [...named]
    .map(([name, peerUrls]) => ({ name, peerUrls, id: memberId(peerUrls, initialClusterToken) }))
    .sort((a, b) => (a.id < b.id ? -1 : 1));
  const self = members.find((member) => member.name === options.name);
  assert(self !== undefined, `the initial cluster names this member, "${options.name}"`);
  const cluster = clusterId(members.map((member) => member.id));
  const entries = members.map(
    (member, i): Entry => ({
      term: 1,
      index: i + 1,
      ...encodeConfChange({
        id: 0n,
        type: ConfChangeType.AddNode,
        nodeId: member.id,
        context: utf8(memberToJson({ ...member, isLearner: false, clientUrls: [] })),
      }),
    }),
  );
  const history = new HistoryBuilder();
  for (const entry of entries) history.append(entry);
  const hardState: HardState = { term: 1, vote: 0n, commit: entries.length };
  const writes = new LogWrites(options);
  const wal = await Wal.create({
    ...walOptions(options, writes),
    directory: walDir,
    metadata: { memberId: self.id, clusterId: cluster },
    // Written as part of the creation, so that a start never finds a WAL without members.
    initial: { hardState, entries },
  });
  return {
    wal,
    memberId: self.id,
    clusterId: cluster,
    hardState,
    compacted: { index: 0, term: 0 },
    confState: undefined,
    entries,
    history: history.build(),
    writes,
  };
}

function walOptions(options: LogOptions, writes: LogWrites) {
  const { fs, clock, unsafeNoSync, walSegmentBytes: segmentBytes = SEGMENT_BYTES } = options;
  return {
    fs,
    clock,
    segmentBytes,
    isDurable: !unsafeNoSync,
    isEngineVolatile: options.engine?.capabilities.persistent === false,
    onWritten: writes.note.bind(writes),
  };
}
