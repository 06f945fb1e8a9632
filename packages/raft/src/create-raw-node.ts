import { assert, hexId, type LogIndex, type MemberId, type Term } from "@kvorum/base";
import { changeConfiguration } from "./confchange/conf-change.ts";
import { encodeConfChange } from "./confchange/conf-change-codec.ts";
import { normalizeConfState } from "./confchange/conf-state.ts";
import type { Core } from "./core.ts";
import { describeConfState } from "./describe.ts";
import { campaign } from "./election.ts";
import { installSnapshot } from "./follower.ts";
import { Delivery } from "./log/delivery.ts";
import { RaftLog } from "./log/raft-log.ts";
import { createMessage, noEntries } from "./messages.ts";
import { accepted, leaveJointWhenDue, propose, proposeEntries } from "./proposal.ts";
import type {
  Progress,
  ProposalResult,
  RaftStatus,
  RawNode,
  RawNodeOptions,
  Ready,
} from "./raw-node.ts";
import {
  confirmsReadsAlone,
  forwardRead,
  handleReadRequest,
  serveConfirmedReads,
} from "./read/read-index.ts";
import { ReadQueue } from "./read/read-queue.ts";
import { ReadyQueue } from "./ready-queue.ts";
import {
  acknowledgeOwn,
  handleSnapshotReport,
  handleUnreachable,
  maybeCommit,
  want,
} from "./replication.ts";
import { step } from "./step.ts";
import { canvass, suspectLeader } from "./suspicion.ts";
import { tick } from "./tick.ts";
import { Tracker } from "./tracker/tracker.ts";
import { forwardTransfer, startTransfer } from "./transfer.ts";
import { becomeFollower } from "./transitions.ts";
import {
  type ConfChange,
  type ConfChangeV2,
  type ConfState,
  EntryType,
  type Message,
  MessageType,
  type Snapshot,
} from "./types.ts";

/** A member of a Raft group, restarted from what `options` say the disk holds. */
export function createRawNode(options: RawNodeOptions): RawNode {
  assert(options.id !== 0n, "cannot use none as id");
  assert(options.heartbeatTicks > 0, "heartbeat tick must be greater than 0");
  assert(
    options.electionTicks > options.heartbeatTicks,
    "election tick must be greater than heartbeat tick",
  );
  assert(options.inflightMessagesMax > 0, "max inflight messages must be greater than 0");
  return new RaftNode(options);
}

class RaftNode implements RawNode {
  readonly #core: Core;
  readonly #readies: ReadyQueue;

  constructor(options: RawNodeOptions) {
    this.#core = createCore(options);
    this.#readies = new ReadyQueue(this.#core, options.hardState);
    start(this.#core);
  }

  get id(): MemberId {
    return this.#core.id;
  }
  get term(): Term {
    return this.#core.term;
  }
  get leader(): MemberId {
    return this.#core.leader;
  }
  get isLeader(): boolean {
    return this.#core.role === "leader";
  }
  get leaseTicks(): number {
    const { role, leader, options, electionElapsed } = this.#core;
    if (role !== "follower" || leader === 0n) return 0;
    return Math.max(0, options.electionTicks - electionElapsed);
  }
  get isTransferring(): boolean {
    return this.#core.leadTransferee !== 0n;
  }
  mayNeedSnapshot(id: MemberId): boolean {
    const { role, tracker, log } = this.#core;
    const progress = role === "leader" ? tracker.progress.get(id) : undefined;
    if (progress === undefined || progress.state === "replicate") return false;
    return progress.match + 1 < log.firstIndex;
  }
  get committedIndex(): LogIndex {
    return this.#core.log.committed;
  }
  get appliedIndex(): LogIndex {
    return this.#core.log.applied;
  }
  get lastIndex(): LogIndex {
    return this.#core.log.lastIndex;
  }
  get pendingSnapshotIndex(): LogIndex | undefined {
    return this.#core.log.pendingSnapshot?.metadata.index;
  }
  get confirmsReadsAlone(): boolean {
    return confirmsReadsAlone(this.#core);
  }
  get matchedByAll(): LogIndex {
    const { role, tracker, log } = this.#core;
    if (role !== "leader") return 0;
    let matched = log.lastIndex;
    for (const { match } of tracker.others) matched = Math.min(matched, match);
    return matched;
  }
  get isLearner(): boolean {
    return this.#core.tracker.own?.isLearner ?? false;
  }

  tick(): void {
    tick(this.#core);
  }

  campaign(): void {
    campaign(this.#core, this.#core.options.preVote ? "pre-election" : "election");
  }

  takeOver(): void {
    campaign(this.#core, "transfer");
  }

  suspectLeader(): void {
    suspectLeader(this.#core);
  }

  canvass(): void {
    canvass(this.#core);
  }

  step(message: Message): void {
    step(this.#core, message);
  }

  propose(data: readonly Uint8Array[]): ProposalResult {
    return data.length === 0 ? accepted : propose(this.#core, data);
  }

  proposeConfChange(change: ConfChange | ConfChangeV2): ProposalResult {
    const core = this.#core;
    if (core.role === "leader" && core.pendingConfIndex > core.log.applied) {
      return { ok: false, reason: "unapplied-conf-change" };
    }
    const { type, data } = encodeConfChange(change);
    return proposeEntries(core, [{ type, term: 0, index: 0, data }]);
  }

  readIndex(context: Uint8Array): ProposalResult {
    const core = this.#core;
    const request = createMessage(MessageType.ReadIndex, { from: core.id, to: 0n, term: 0 });
    request.entries = [{ type: EntryType.Normal, term: 0, index: 0, data: context }];
    return core.role === "leader" ? handleReadRequest(core, request) : forwardRead(core, request);
  }

  transferLeader(to: MemberId): void {
    const core = this.#core;
    if (core.role === "follower") forwardTransfer(core, to);
    if (core.role !== "leader" || !startTransfer(core, to)) return;
    want(core, core.tracker.progress.get(to)!);
  }

  reportUnreachable(id: MemberId): void {
    handleUnreachable(this.#core, id);
  }

  reportSnapshot(id: MemberId, arrived: boolean): void {
    handleSnapshotReport(this.#core, id, arrived);
  }

  hasReady(): boolean {
    return this.#readies.has();
  }

  ready(): Ready {
    return this.#readies.take();
  }

  saved(ready: Ready): void {
    this.#readies.saved(ready);
  }

  installed(snapshot: Snapshot): void {
    installSnapshot(this.#core, snapshot);
  }

  applied(index: LogIndex): void {
    this.#core.log.appliedTo(index);
    leaveJointWhenDue(this.#core);
  }

  applyConfChange(change: ConfChange | ConfChangeV2): ConfState {
    const core = this.#core;
    const { log, tracker } = core;
    tracker.switchTo(changeConfiguration(tracker.config, change), log.lastIndex);
    traceConfiguration(core);
    if (core.role === "leader") {
      // The quorum may have changed with the voters. New members are probed right away.
      if (tracker.own?.state === "probe") tracker.own.becomeReplicate();
      acknowledgeOwn(core);
      maybeCommit(core);
      serveConfirmedReads(core);
      core.appendWanted = true;
      if (!tracker.isVoter(core.leadTransferee)) core.leadTransferee = 0n;
    }
    return tracker.config;
  }

  compact(index: LogIndex): void {
    this.#core.log.compact(index);
  }

  unload(bytesMax: number, last = this.lastIndex): void {
    const { log, delivery } = this.#core;
    log.unload(bytesMax, Math.min(last, delivery.lastToUnload()));
  }

  get unloaded(): { readonly first: LogIndex; readonly last: LogIndex } | undefined {
    return this.#core.log.unloaded;
  }

  loaded(): void {
    if (this.#core.role === "leader") this.#core.appendWanted = true;
  }

  termAt(index: LogIndex): Term | undefined {
    return this.#core.log.termAt(index);
  }

  status(): RaftStatus {
    return statusOf(this.#core);
  }
}

function createCore(options: RawNodeOptions): Core {
  const log = new RaftLog({
    compacted: options.compacted,
    entries: options.entries,
    unloadedTo: options.unloadedTo,
    commit: options.hardState.commit,
    applied: options.applied,
  });
  return {
    id: options.id,
    // The log drops old entries over time, so nothing else may keep a reference to them.
    options: { ...options, entries: noEntries },
    trace: options.log,
    log,
    delivery: new Delivery(log, options),
    tracker: new Tracker(options.id, {
      inflightMessagesMax: options.inflightMessagesMax,
      inflightBytesMax: options.inflightBytesMax,
      entryOverheadBytes: options.entryOverheadBytes ?? 0,
    }),
    reads: new ReadQueue(),
    role: "follower",
    term: options.hardState.term,
    vote: options.hardState.vote,
    leader: 0n,
    suspicion: "none",
    electionElapsed: 0,
    heartbeatElapsed: 0,
    quorumElapsed: 0,
    electionTimeoutTicks: options.electionTicks,
    leadTransferee: 0n,
    pendingConfIndex: 0,
    uncommittedBytes: 0,
    termStartIndex: 0,
    appendWanted: false,
    heartbeatWanted: false,
    messages: [],
    messagesAfterSync: [],
    readStates: [],
    ownVoteTerm: 0,
  };
}

function start(core: Core): void {
  const { log, tracker } = core;
  log.commitTo(provenCommit(log));
  tracker.switchTo(normalizeConfState(core.options.confState), log.lastIndex);
  traceConfiguration(core);
  becomeFollower(core, core.term, 0n);
  const peers = tracker.voterIds().map(hexId).join(",");
  core.trace?.(
    "info",
    `newRaft ${hexId(core.id)} [peers: [${peers}], term: ${core.term}, commit: ${log.committed}, ` +
      `applied: ${log.applied}, lastindex: ${log.lastIndex}, lastterm: ${log.lastTerm}]`,
  );
}

/**
 * The commit index that the log's conf changes prove. A leader appends a conf change only after
 * applying the previous one, so if the log has two, the first is committed.
 *
 * A torn write may lose the commit index but keep the entries. A member that then campaigned on its
 * old configuration could be two changes behind, and its quorum might not overlap the current one.
 */
function provenCommit(log: RaftLog): LogIndex {
  let newest = 0;
  let proven = 0;
  for (let index = log.committed + 1; index <= log.lastIndex; index++) {
    if (log.entryAt(index).type === EntryType.Normal) continue;
    proven = newest;
    newest = index;
  }
  return proven;
}

function traceConfiguration(core: Core): void {
  const config = describeConfState(core.tracker.config);
  core.trace?.("info", `${hexId(core.id)} switched to configuration ${config}`);
}

/** A copy of the state for status reports and metrics. */
function statusOf(core: Core): RaftStatus {
  const { log, tracker } = core;
  const progress = new Map<MemberId, Progress>();
  if (core.role === "leader") {
    for (const [id, entry] of tracker.progress) {
      progress.set(id, {
        match: entry.match,
        next: entry.next,
        state: entry.state,
        isLearner: entry.isLearner,
        recentActive: entry.recentActive,
        paused: entry.paused,
        pendingSnapshot: entry.pendingSnapshot,
      });
    }
  }
  return {
    id: core.id,
    hardState: { term: core.term, vote: core.vote, commit: log.committed },
    softState: { leader: core.leader, role: core.role },
    applied: log.applied,
    lastIndex: log.lastIndex,
    firstIndex: log.firstIndex,
    leadTransferee: core.leadTransferee,
    confState: tracker.config,
    progress,
  };
}
