import { hexId, type Term } from "@kvorum/base";
import { isJoint, leavesJoint, toV2 } from "./confchange/conf-change.ts";
import { decodeConfChange } from "./confchange/conf-change-codec.ts";
import { type Core, draft, send } from "./core.ts";
import { describeChanges, describeConfState } from "./describe.ts";
import { emptyBytes, payloadBytes } from "./messages.ts";
import type { ProposalResult } from "./raw-node.ts";
import { type ConfChange, type ConfChangeV2, type Entry, EntryType, MessageType } from "./types.ts";

export const accepted: ProposalResult = { ok: true };

/** New entries from the application of this member. */
export function propose(core: Core, data: readonly Uint8Array[]): ProposalResult {
  if (core.role !== "leader") return forward(core, data.map(unplacedEntry), core.term);
  let bytes = 0;
  if (core.options.uncommittedBytesMax > 0) {
    for (let i = 0; i < data.length; i++) bytes += data[i]!.length;
  }
  const refusal = refuseAtLeader(core, bytes);
  if (refusal !== undefined) return refusal;
  core.uncommittedBytes += bytes;
  core.log.appendData(core.term, data);
  core.appendWanted = true;
  return accepted;
}

/** Entries of any type: a conf change, or what another member has forwarded. */
export function proposeEntries(core: Core, entries: readonly Entry[]): ProposalResult {
  if (core.role !== "leader") return forward(core, entries, 0);
  const isBounded = core.options.uncommittedBytesMax > 0;
  const bytes = isBounded ? payloadBytes(entries) : 0;
  const refusal = refuseAtLeader(core, bytes);
  if (refusal !== undefined) return refusal;
  core.uncommittedBytes += bytes;
  for (const entry of entries) {
    if (entry.type === EntryType.Normal) {
      core.log.append(core.term, entry.type, entry.data);
    } else {
      appendConfChange(core, entry);
    }
  }
  core.appendWanted = true;
  return accepted;
}

/**
 * Leaves a joint configuration once the change that entered it is applied. The proposal is refused
 * during a leader transfer, and retried at the next applied entry or when the transfer is aborted.
 */
export function leaveJointWhenDue(core: Core): void {
  const { log, tracker } = core;
  if (core.role !== "leader" || !tracker.config.autoLeave) return;
  if (log.applied < core.pendingConfIndex) return;
  const self = hexId(core.id);
  const config = describeConfState(tracker.config);
  const what = `automatic transition out of joint configuration ${config}`;
  const leave: Entry = { type: EntryType.ConfChangeV2, term: 0, index: 0, data: emptyBytes };
  const result = proposeEntries(core, [leave]);
  if (result.ok) core.trace?.("info", `initiating ${what}`);
  else core.trace?.("debug", `${self} not initiating ${what}: ${result.reason}`);
}

/**
 * Appends a conf change. If it can't be carried out now, silently appends an empty entry instead.
 */
function appendConfChange(core: Core, entry: Entry): void {
  const change = decodeConfChange(entry.type, entry.data);
  const problem = change === undefined ? "unreadable" : findProblem(core, change);
  if (problem === undefined) {
    core.log.append(core.term, entry.type, entry.data);
    core.pendingConfIndex = core.log.lastIndex;
    return;
  }
  const what = change === undefined ? "" : describeChanges(toV2(change).changes);
  const config = describeConfState(core.tracker.config);
  if (core.options.uncommittedBytesMax > 0) core.uncommittedBytes -= entry.data.length;
  core.log.append(core.term, EntryType.Normal, emptyBytes);
  core.trace?.(
    "info",
    `${hexId(core.id)} ignoring conf change {${what}} at config ${config}: ${problem}`,
  );
}

function findProblem(core: Core, change: ConfChange | ConfChangeV2): string | undefined {
  const { applied } = core.log;
  if (core.pendingConfIndex > applied) {
    const where = `at index ${core.pendingConfIndex} (applied to ${applied})`;
    return `possible unapplied conf change ${where}`;
  }
  const leaves = leavesJoint(change);
  const joint = isJoint(core.tracker.config);
  if (joint && !leaves) return "must transition out of joint config first";
  if (!joint && leaves) return "not in joint state; refusing empty conf change";
  return undefined;
}

function refuseAtLeader(core: Core, bytes: number): ProposalResult | undefined {
  if (core.tracker.own === undefined) return { ok: false, reason: "removed" };
  if (core.leadTransferee !== 0n) {
    const target = `transfer leadership to ${hexId(core.leadTransferee)} is in progress`;
    core.trace?.("debug", `${hexId(core.id)} [term ${core.term}] ${target}; dropping proposal`);
    return { ok: false, reason: "transferring" };
  }
  // Always accept an empty proposal, and the first uncommitted one whatever its size.
  const bound = core.options.uncommittedBytesMax;
  if (bound > 0 && bytes > 0 && core.uncommittedBytes > 0) {
    if (core.uncommittedBytes + bytes > bound) {
      const excess = "appending new entries to log would exceed uncommitted entry size limit";
      core.trace?.("warn", `${hexId(core.id)} ${excess}; dropping proposal`);
      return { ok: false, reason: "uncommitted-limit" };
    }
  }
  return undefined;
}

/**
 * @param term the only term in which the entries may be appended; 0 means any term, as in etcd.
 *   This works with etcd's raft too, which ignores a message from an earlier term. The receiver was
 *   the leader of `term`, so it knows no other leader in that term to forward the message to.
 */
function forward(core: Core, entries: readonly Entry[], term: Term): ProposalResult {
  if (core.role !== "follower" || core.leader === 0n) {
    core.trace?.("info", `${hexId(core.id)} no leader at term ${core.term}; dropping proposal`);
    return { ok: false, reason: "no-leader" };
  }
  if (core.options.disableForwarding) {
    const leader = `leader ${hexId(core.leader)} at term ${core.term}`;
    core.trace?.("info", `${hexId(core.id)} not forwarding to ${leader}; dropping proposal`);
    return { ok: false, reason: "no-leader" };
  }
  const message = draft(core, MessageType.Prop, core.leader);
  message.term = term;
  message.entries = entries;
  send(core, message);
  return accepted;
}

function unplacedEntry(data: Uint8Array): Entry {
  return { type: EntryType.Normal, term: 0, index: 0, data };
}
