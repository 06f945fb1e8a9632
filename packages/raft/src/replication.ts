// Step 7 of the write path: once a quorum has the entries, the commit index moves.
import { hexId, type LogIndex, type MemberId } from "@kvorum/base";
import { type Core, draft, send } from "./core.ts";
import { describeProgress } from "./describe.ts";
import { noEntries } from "./messages.ts";
import { confirmReads, readContext, releasePostponedReads } from "./read/read-index.ts";
import type { FollowerProgress } from "./tracker/follower-progress.ts";
import { sendTimeoutNow } from "./transfer.ts";
import { type Entry, type Message, MessageType } from "./types.ts";

/**
 * The leader's side of replication. Events only set flags; `flush` builds the messages when the
 * host asks for a Ready. So one round's entries, commit index and read confirmation travel
 * together.
 */
export function flush(core: Core): void {
  if (core.heartbeatWanted) {
    core.heartbeatWanted = false;
    const context = readContext(core);
    for (const progress of core.tracker.others) sendHeartbeat(core, progress, context);
  }
  if (core.appendWanted) {
    core.appendWanted = false;
    for (const progress of core.tracker.others) replicateTo(core, progress);
  }
}

/** On the leader: a follower took entries, or told where its log differs. */
export function handleAppendResponse(core: Core, response: Message): void {
  const progress = core.tracker.progress.get(response.from)!;
  progress.recentActive = true;
  if (response.reject) handleRejection(core, progress, response);
  else handleAcknowledgement(core, progress, response.index);
}

/** On the leader: a follower is there; what it lacks is sent again. */
export function handleHeartbeatResponse(core: Core, response: Message): void {
  const { log, tracker } = core;
  const progress = tracker.progress.get(response.from)!;
  progress.recentActive = true;
  const isProbed = progress.state === "probe";
  // Heartbeats for reads come far more often than a probe needs repeating.
  if (!isProbed || progress.mayRetry) progress.resume();
  if ((isProbed || progress.match < log.lastIndex) && progress.mayRetry) {
    progress.mayRetry = false;
    want(core, progress);
  }
  confirmReads(core, progress, response.context);
}

/** This member's log is on disk up to `log.durable`. */
export function acknowledgeOwn(core: Core): void {
  const { own } = core.tracker;
  if (core.role === "leader" && own?.acknowledge(core.log.durable)) maybeCommit(core);
}

/** Only an entry of the current term commits by counting replicas (Raft paper, 5.4.2). */
export function maybeCommit(core: Core): void {
  const { log } = core;
  const index = core.tracker.committed();
  if (index <= log.committed || log.termAt(index) !== core.term) return;
  if (core.uncommittedBytes > 0) reduceUncommitted(core, index);
  log.commitTo(index);
  core.appendWanted = true;
  releasePostponedReads(core);
}

/** The last message to the member could not be sent: what was sent before is likely lost too. */
export function handleUnreachable(core: Core, id: MemberId): void {
  const progress = core.tracker.progress.get(id);
  if (core.role !== "leader" || progress === undefined) return;
  if (progress.state === "replicate") progress.becomeProbe();
  const target = `${hexId(id)} because it is unreachable [${describeProgress(progress)}]`;
  core.trace?.("debug", `${hexId(core.id)} failed to send message to ${target}`);
}

/**
 * Success or not, the next MsgApp waits for the member to respond to the snapshot or a heartbeat.
 */
export function handleSnapshotReport(core: Core, id: MemberId, arrived: boolean): void {
  const progress = core.tracker.progress.get(id);
  if (core.role !== "leader" || progress?.state !== "snapshot") return;
  if (!arrived) progress.pendingSnapshot = 0;
  progress.becomeProbe();
  const outcome = arrived ? "succeeded" : "failed";
  core.trace?.(
    "debug",
    `${hexId(core.id)} snapshot ${outcome}, resumed sending replication messages to ` +
      `${hexId(id)} [${describeProgress(progress)}]`,
  );
  progress.pause();
}

/** A MsgApp to this member is due, with or without entries. */
export function want(core: Core, progress: FollowerProgress): void {
  progress.sendWanted = true;
  core.appendWanted = true;
}

function handleRejection(core: Core, progress: FollowerProgress, response: Message): void {
  const { log } = core;
  const self = hexId(core.id);
  const from = hexId(response.from);
  const { rejectHint, logTerm, index } = response;
  core.trace?.(
    "debug",
    `${self} received MsgAppResp(rejected, hint: (index ${rejectHint}, term ${logTerm})) ` +
      `from ${from} for index ${index}`,
  );
  // The logs can't match wherever the leader's term is above the member's term at the hint.
  const probe = logTerm > 0 ? log.conflictHint(rejectHint, logTerm).index : rejectHint;
  if (!progress.refuse({ rejected: index, hint: probe })) return;
  core.trace?.("debug", `${self} decreased progress of ${from} to [${describeProgress(progress)}]`);
  if (progress.state === "replicate") progress.becomeProbe();
  want(core, progress);
}

function handleAcknowledgement(core: Core, progress: FollowerProgress, index: LogIndex): void {
  const { log } = core;
  if (index > log.lastIndex) {
    const what = `MsgAppResp for ${index}, which is above lastindex ${log.lastIndex}`;
    core.trace?.("error", `${hexId(core.id)} ignored ${what} from ${hexId(progress.id)}`);
    return;
  }
  // A response that only repeats `match` does not always confirm the probe: a member responds to a
  // message of an older term with index 0, and the sender of that message may be the leader again
  // by now.
  const isProbed = progress.state === "probe" && progress.next === index + 1;
  const isNews = progress.acknowledge(index);
  if (!isNews && !(isProbed && progress.match === index)) return;
  if (progress.state === "probe") {
    progress.becomeReplicate();
  } else if (progress.state === "replicate") {
    progress.inflights.freeUpTo(index);
  } else if (progress.match + 1 >= log.firstIndex) {
    core.trace?.(
      "debug",
      `${hexId(core.id)} recovered from needing snapshot, resumed sending replication messages ` +
        `to ${hexId(progress.id)} [${describeProgress(progress)}]`,
    );
    progress.becomeProbe();
    progress.becomeReplicate();
  }
  maybeCommit(core);
  core.appendWanted = true;
  if (progress.id === core.leadTransferee && progress.match === log.lastIndex) {
    const self = hexId(core.id);
    const to = hexId(progress.id);
    core.trace?.("info", `${self} sent MsgTimeoutNow to ${to} after received MsgAppResp`);
    sendTimeoutNow(core, progress.id);
  }
}

/** Sends until the member is up to date or flow control pauses it. */
function replicateTo(core: Core, progress: FollowerProgress): void {
  const { log } = core;
  let isForced = progress.sendWanted;
  progress.sendWanted = false;
  while (!progress.paused) {
    const previousIndex = progress.next - 1;
    const previousTerm = log.termAt(previousIndex);
    if (previousTerm === undefined) {
      sendSnapshot(core, progress);
      return;
    }
    const entries = progress.takesEntries ? entriesFrom(core, progress.next) : noEntries;
    if (entries === undefined) {
      progress.sendWanted = isForced;
      return;
    }
    if (entries.length === 0 && !isForced && !progress.canBumpCommit(log.committed)) return;
    const message = draft(core, MessageType.App, progress.id);
    message.index = previousIndex;
    message.logTerm = previousTerm;
    message.entries = entries;
    message.commit = log.committed;
    send(core, message);
    progress.sent(entries, log.committed);
    isForced = false;
  }
}

/** Undefined when the entries are only on disk and the host has not read them yet. */
function entriesFrom({ log, options }: Core, low: LogIndex): readonly Entry[] | undefined {
  if (log.isLoaded(low)) return log.slice(low, options.messageBytesMax);
  const entries = options.unloaded?.(low);
  return entries && log.readBack(entries);
}

/**
 * When it can't be sent, the member waits for the response to a heartbeat, as after a lost probe.
 */
function sendSnapshot(core: Core, progress: FollowerProgress): void {
  const self = hexId(core.id);
  const to = hexId(progress.id);
  if (!progress.recentActive) {
    const reason = "since it is not recently active";
    core.trace?.("debug", `ignore sending snapshot to ${to} ${reason}`);
    progress.pause();
    return;
  }
  const snapshot = core.options.snapshot();
  if (snapshot === undefined) {
    const reason = "because snapshot is temporarily unavailable";
    core.trace?.("debug", `${self} failed to send snapshot to ${to} ${reason}`);
    progress.pause();
    return;
  }
  const { index, term } = snapshot.metadata;
  const { firstIndex, committed } = core.log;
  core.trace?.(
    "debug",
    `${self} [firstindex: ${firstIndex}, commit: ${committed}] sent ` +
      `snapshot[index: ${index}, term: ${term}] to ${to} [${describeProgress(progress)}]`,
  );
  progress.becomeSnapshot(index);
  const state = describeProgress(progress);
  core.trace?.("debug", `${self} paused sending replication messages to ${to} [${state}]`);
  const message = draft(core, MessageType.Snap, progress.id);
  message.snapshot = snapshot;
  send(core, message);
}

function sendHeartbeat(core: Core, progress: FollowerProgress, context: Uint8Array): void {
  const message = draft(core, MessageType.Heartbeat, progress.id);
  // Beyond `match` the member's log may differ, and it would commit entries of its own.
  message.commit = Math.min(progress.match, core.log.committed);
  message.context = context;
  send(core, message);
}

/** Entries of earlier terms were never counted, so they are not subtracted either. */
function reduceUncommitted(core: Core, committed: LogIndex): void {
  const { log } = core;
  const first = Math.max(log.committed + 1, core.termStartIndex);
  for (let index = first; index <= committed; index++) {
    core.uncommittedBytes -= log.entryAt(index).data.length;
  }
}
