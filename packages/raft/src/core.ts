import type { LogIndex, MemberId, Term } from "@kvorum/base";
import type { Delivery } from "./log/delivery.ts";
import type { RaftLog } from "./log/raft-log.ts";
import { createMessage, type Mutable } from "./messages.ts";
import type { RawNodeOptions } from "./raw-node.ts";
import type { ReadQueue } from "./read/read-queue.ts";
import type { Tracker } from "./tracker/tracker.ts";
import { type Message, MessageType, type ReadState, type Role } from "./types.ts";

/**
 * The state of one member of the group, shared by the modules that each own a part of the protocol:
 *
 *   step.ts         terms, and which role handles which message
 *   transitions.ts  the changes of role
 *   election.ts     campaigns and votes
 *   suspicion.ts    the pre-vote of a follower that suspects its leader
 *   follower.ts     MsgApp, MsgHeartbeat, MsgSnap
 *   replication.ts  what a leader sends and counts
 *   proposal.ts     new entries and conf changes
 *   read-index.ts   linearizable reads
 *   transfer.ts     leader transfer
 *
 * Only `createRawNode` makes one; nothing of it is visible to the host.
 */
export interface Core {
  readonly id: MemberId;
  readonly options: RawNodeOptions;
  readonly trace: RawNodeOptions["log"];
  readonly log: RaftLog;
  readonly delivery: Delivery;
  readonly tracker: Tracker;
  readonly reads: ReadQueue;

  role: Role;
  term: Term;
  /** 0n when no vote was given in `term`. */
  vote: MemberId;
  /** 0n when none is known. */
  leader: MemberId;
  /** "none" unless this member is a follower and knows a leader. */
  suspicion: "none" | "suspecting" | "canvassing" | "yielded";

  electionElapsed: number;
  heartbeatElapsed: number;
  /** Leader: ticks since it last checked its quorum. A transfer does not put that check off. */
  quorumElapsed: number;
  /** Randomized at each reset, so that two members seldom campaign at once. */
  electionTimeoutTicks: number;

  /** Leader: 0n when no transfer runs. */
  leadTransferee: MemberId;
  /** Leader: the last conf change that may be unapplied is at or below this index. */
  pendingConfIndex: LogIndex;
  /** Leader: payload of the entries appended in this term and not committed; 0 without a bound. */
  uncommittedBytes: number;
  /** Leader: the index of the empty entry that opened the term. */
  termStartIndex: LogIndex;

  /** Leader: any follower may be due a MsgApp; they are built when the host asks for a Ready. */
  appendWanted: boolean;
  /** Leader: a round of heartbeats is due. */
  heartbeatWanted: boolean;

  messages: Message[];
  messagesAfterSync: Message[];
  readStates: ReadState[];
  /** Candidate: the term of its own vote, until a Ready carries that vote to disk; 0 is none. */
  ownVoteTerm: Term;
}

/** Creates a message from this member in its current term, without sending it. */
export function draft(core: Core, type: MessageType, to: MemberId): Mutable<Message> {
  return createMessage(type, { from: core.id, to, term: core.term });
}

/** Queues a message for the next Ready: it promises nothing about this member's disk. */
export function send(core: Core, message: Message): void {
  core.messages.push(message);
}

/**
 * Queues a message that promises something about this member's disk. An acknowledgement replaces
 * one queued directly before it: indexes only grow, so the newer covers the older.
 */
export function sendAfterSync(core: Core, message: Mutable<Message>): void {
  const queue = core.messagesAfterSync;
  const before = queue.at(-1);
  if (before !== undefined && isPlainAck(before) && isPlainAck(message)) {
    if (before.to === message.to && before.term === message.term) {
      message.index = Math.max(before.index, message.index);
      queue.pop();
    }
  }
  queue.push(message);
}

function isPlainAck(message: Message): boolean {
  return message.type === MessageType.AppResp && !message.reject;
}
