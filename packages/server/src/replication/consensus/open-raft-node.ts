import type { LogIndex, MemberId, Term } from "@kvorum/base";
import {
  type Backlog,
  type ConfState,
  createRawNode,
  type Entry,
  type RawNode,
  type Snapshot,
} from "@kvorum/raft";
import { serverLimits } from "../../shared/limits.ts";
import { electionTicksOf } from "../../shared/timing.ts";
import type { ReplicationOptions } from "../replication-options.ts";
import type { OpenedRaftLog } from "./log/open-raft-log.ts";

/** Creates the Raft core from the opened log, with etcd's parameters. */
export function openRaftNode(options: {
  readonly member: ReplicationOptions;
  readonly log: OpenedRaftLog;
  readonly consistentIndex: LogIndex;
  /** From the bucket "members": what has been applied up to `consistentIndex`. */
  readonly confState: ConfState;
  readonly snapshot: () => Snapshot | undefined;
  /** See the core's options. */
  readonly unloaded: (low: LogIndex) => readonly Entry[] | undefined;
  readonly backlog: Backlog["read"];
}): RawNode {
  const { member, log } = options;
  const queuedBytesMax = member.proposalsQueuedBytesMax ?? serverLimits.proposalsQueuedBytesMax;
  return createRawNode({
    id: log.memberId,
    electionTicks: electionTicksOf(member),
    heartbeatTicks: 1,
    preVote: member.preVote,
    checkQuorum: true,
    messageBytesMax: serverLimits.raftMessageBytesMax,
    inflightMessagesMax: serverLimits.raftInflightMessagesMax,
    inflightBytesMax: serverLimits.raftInflightBytesMax,
    entryOverheadBytes: serverLimits.entryOverheadBytes,
    uncommittedBytesMax: queuedBytesMax * serverLimits.uncommittedShare + member.requestBytesMax,
    committedBytesMax: serverLimits.raftCommittedBytesMax,
    disableForwarding: false,
    prng: member.prng,
    hardState: log.hardState,
    confState: options.confState,
    compacted: log.compacted,
    entries: log.entries.splice(0),
    unloadedTo: log.unloadedTo,
    applied: options.consistentIndex,
    snapshot: options.snapshot,
    unloaded: options.unloaded,
    backlog: { applyingBytesMax: serverLimits.applyingBytesMax, read: options.backlog },
    log: (level, message) => member.logger[level](message),
  });
}

/**
 * The snapshot that the core sends to a follower whose next entries were compacted. It has no data:
 * the store's content is read when it is sent.
 */
export function snapshotAt(
  { index, term }: { readonly index: LogIndex; readonly term: Term },
  members: readonly RaftMember[],
): Snapshot {
  return { metadata: { index, term, confState: confStateOf(members) }, data: new Uint8Array(0) };
}

interface RaftMember {
  readonly id: MemberId;
  readonly isLearner: boolean;
}

/** Members change one at a time, so no configuration is ever joint. */
export function confStateOf(members: readonly RaftMember[]): ConfState {
  const ids = (isLearner: boolean) =>
    members.filter((member) => member.isLearner === isLearner).map(({ id }) => id);
  return {
    voters: ids(false),
    learners: ids(true),
    votersOutgoing: [],
    learnersNext: [],
    autoLeave: false,
  };
}
