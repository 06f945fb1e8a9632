import { equalBytes, hexId, type MemberId } from "@kvorum/base";
import { type Core, draft, send, sendAfterSync } from "./core.ts";
import { campaignTransferContext, emptyBytes, leaderLostContext, messageName } from "./messages.ts";
import {
  becomeCandidate,
  becomeFollower,
  becomeLeader,
  becomePreCandidate,
} from "./transitions.ts";
import { type Message, MessageType } from "./types.ts";

export type CampaignKind = "pre-election" | "election" | "transfer";

/** Starts a campaign unless this member leads already, has no vote, or has to catch up first. */
export function campaign(core: Core, kind: CampaignKind): void {
  const self = hexId(core.id);
  if (core.role === "leader") {
    core.trace?.("debug", `${self} ignoring MsgHup because already leader`);
  } else if (!isPromotable(core)) {
    core.trace?.("warn", `${self} is unpromotable and can not campaign`);
  } else if (core.log.hasUnappliedConfChange()) {
    // On an outdated configuration it could win with too few votes.
    const reason = "there are still pending configuration changes to apply";
    core.trace?.("warn", `${self} cannot campaign at term ${core.term} since ${reason}`);
  } else {
    core.trace?.("info", `${self} is starting a new election at term ${core.term}`);
    core.electionElapsed = 0;
    if (kind === "pre-election") requestPreVotes(core);
    else requestVotes(core, kind === "transfer" ? campaignTransferContext : emptyBytes);
  }
}

/** Voters that aren't just restoring a snapshot may lead. */
export function isPromotable(core: Core): boolean {
  const { own } = core.tracker;
  return own !== undefined && !own.isLearner && core.log.pendingSnapshot === undefined;
}

/**
 * Whether the vote request falls within the lease of a recently heard leader.
 *
 * A suspicion ends the lease only for a member that canvasses. The old leader may still be renewing
 * its clients' leases, and etcd or an older release would not allow for that if it were elected.
 * The vote that follows a canvass is never ignored, since its term deposes the leader anyway.
 */
export function isInLease(core: Core, request: Message): boolean {
  if (equalBytes(request.context, campaignTransferContext)) return false;
  const mayEndLease = core.suspicion !== "none" || request.type === MessageType.Vote;
  if (mayEndLease && equalBytes(request.context, leaderLostContext)) return false;
  return (
    core.options.checkQuorum &&
    core.leader !== 0n &&
    core.electionElapsed < core.options.electionTicks
  );
}

/**
 * Responds to a candidate or pre-candidate whose term is not behind (Raft paper, 5.2 and 5.4.1).
 */
export function handleVoteRequest(core: Core, request: Message): void {
  const isPreVote = request.type === MessageType.PreVote;
  const canVote =
    core.vote === request.from ||
    (core.vote === 0n && core.leader === 0n) ||
    (isPreVote && request.term > core.term);
  // A learner votes too: the candidate may know of a promotion that this member has yet to apply.
  if (!canVote || !core.log.isUpToDate(request.index, request.logTerm)) {
    rejectVote(core, request);
    return;
  }
  traceVote(core, request, "cast", "for");
  const response = draft(core, responseType(request.type), request.from);
  // A pre-candidate asks in its future term and would ignore a response from its present one.
  response.term = request.term;
  sendAfterSync(core, response);
  if (!isPreVote) {
    core.electionElapsed = 0;
    core.vote = request.from;
  }
}

/** Says no; the response carries this member's term. */
export function rejectVote(core: Core, request: Message): void {
  traceVote(core, request, "rejected", "from");
  const response = draft(core, responseType(request.type), request.from);
  response.reject = true;
  sendAfterSync(core, response);
}

/** Logs that a vote request is ignored because the leader's lease has not expired. */
export function ignoreVote(core: Core, request: Message): void {
  const remaining = core.options.electionTicks - core.electionElapsed;
  traceVote(
    core,
    request,
    "ignored",
    "from",
    `: lease is not expired (remaining ticks: ${remaining})`,
  );
}

/** Counts a response for the current phase (pre-vote or vote); the caller drops the others. */
export function handleVoteResponse(core: Core, response: Message): void {
  countVote(core, response.from, response.type, !response.reject);
}

/** Counts this member's own vote once it is on disk, if it is still a candidate in that term. */
export function countOwnVote(core: Core, term: number): void {
  if (core.role !== "candidate" || core.term !== term) return;
  countVote(core, core.id, MessageType.VoteResp, true);
}

function countVote(core: Core, from: MemberId, type: MessageType, granted: boolean): void {
  const { tracker } = core;
  const self = hexId(core.id);
  const name = messageName(type);
  const what = granted ? name : `${name} rejection`;
  core.trace?.("info", `${self} received ${what} from ${hexId(from)} at term ${core.term}`);
  tracker.recordVote(from, granted);
  const { granted: grants, rejected, result } = tracker.tally();
  core.trace?.(
    "info",
    `${self} has received ${grants} ${name} votes and ${rejected} vote rejections`,
  );
  if (result === "lost") becomeFollower(core, core.term, 0n);
  else if (result === "won" && core.role === "pre-candidate") requestVotes(core, emptyBytes);
  else if (result === "won") becomeLeader(core);
}

function requestPreVotes(core: Core): void {
  becomePreCandidate(core);
  for (const message of voteRequests(core, MessageType.PreVote)) {
    traceRequest(core, message);
    send(core, message);
  }
  countVote(core, core.id, MessageType.PreVoteResp, true);
}

/**
 * The requests wait for the sync, like this member's own vote. If they were sent earlier, a crash
 * could make it forget them along with unsaved entries. It could then campaign again in the same
 * term with a shorter log, and count votes that were granted for the longer log.
 */
export function requestVotes(core: Core, context: Uint8Array): void {
  becomeCandidate(core);
  for (const message of voteRequests(core, MessageType.Vote)) {
    message.context = context;
    traceRequest(core, message);
    sendAfterSync(core, message);
  }
}

/** One request for each other voter. A pre-vote names the term that it would begin. */
export function voteRequests(core: Core, type: MessageType): ReturnType<typeof draft>[] {
  const { lastIndex, lastTerm } = core.log;
  const voters = core.tracker.voterIds().filter((id) => id !== core.id);
  return voters.map((to) => {
    const message = draft(core, type, to);
    message.index = lastIndex;
    message.logTerm = lastTerm;
    if (type === MessageType.PreVote) message.term++;
    return message;
  });
}

function traceRequest(core: Core, { type, to, logTerm, index }: Message): void {
  const request = `[logterm: ${logTerm}, index: ${index}] sent ${messageName(type)} request`;
  core.trace?.("info", `${hexId(core.id)} ${request} to ${hexId(to)} at term ${core.term}`);
}

function responseType(request: MessageType): MessageType {
  return request === MessageType.Vote ? MessageType.VoteResp : MessageType.PreVoteResp;
}

function traceVote(
  core: Core,
  request: Message,
  verb: "cast" | "rejected" | "ignored",
  preposition: "for" | "from",
  suffix = "",
): void {
  const { lastIndex, lastTerm } = core.log;
  core.trace?.(
    "info",
    `${hexId(core.id)} [logterm: ${lastTerm}, index: ${lastIndex}, vote: ${hexId(core.vote)}] ` +
      `${verb} ${messageName(request.type)} ${preposition} ${hexId(request.from)} ` +
      `[logterm: ${request.logTerm}, index: ${request.index}] at term ${core.term}${suffix}`,
  );
}
