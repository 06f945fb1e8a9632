import { hexId } from "@kvorum/base";
import { type Core, send } from "./core.ts";
import {
  handleVoteRequest,
  isPromotable,
  rejectVote,
  requestVotes,
  voteRequests,
} from "./election.ts";
import { leaderLostContext } from "./messages.ts";
import { type Message, MessageType } from "./types.ts";

/** The random time-out leaves this many ticks after the election time-out to the canvass. */
const CANVASS_TICKS = 3;

/**
 * A follower that suspects its leader holds a pre-vote without giving that leader up: it canvasses.
 * It stays a follower and keeps forwarding proposals and reads, so a false alarm changes nothing.
 *
 * ```
 *         suspectLeader              canvass               quorum of pre-votes
 *   none --------------> suspecting --------> canvassing ---------------------> candidate
 *                             |                    |
 *                             +----> yielded <-----+  it grants a pre-vote
 * ```
 * Any message of the leader, and any change of role or term, leads back to "none".
 */
export function suspectLeader(core: Core): void {
  const { preVote, electionTicks } = core.options;
  if (!preVote || core.role !== "follower" || core.leader === 0n) return;
  core.suspicion = "suspecting";
  core.tracker.resetVotes();
  if (core.electionTimeoutTicks < electionTicks + CANVASS_TICKS) {
    core.electionTimeoutTicks += CANVASS_TICKS;
  }
}

/** Asks the voters for the pre-votes that are still missing. */
export function canvass(core: Core): void {
  const { tracker, suspicion, leader } = core;
  if (suspicion === "none" || suspicion === "yielded") return;
  // The host decides when a removed leader is replaced.
  if (!tracker.isVoter(leader) || !isPromotable(core) || core.log.hasUnappliedConfChange()) return;
  if (suspicion === "suspecting") {
    const what = `suspects leader ${hexId(leader)} and asks for pre-votes`;
    core.trace?.("info", `${hexId(core.id)} ${what} at term ${core.term}`);
  }
  core.suspicion = "canvassing";
  tracker.recordVote(core.id, true);
  for (const request of voteRequests(core, MessageType.PreVote)) {
    if (request.to === leader || tracker.hasVoted(request.to)) continue;
    request.context = leaderLostContext;
    send(core, request);
  }
}

/** Only grants count: a voter that refuses has a better claim, and canvasses itself. */
export function countCanvassed(core: Core, response: Message): void {
  if (core.suspicion !== "canvassing" || response.reject || response.term <= core.term) return;
  core.tracker.recordVote(response.from, true);
  if (core.tracker.tally().result === "won") requestVotes(core, leaderLostContext);
}

/**
 * Responds to the pre-vote of a rival so that only one of the two goes on. If both became
 * candidates they would split the vote, which costs a whole election time-out. The longer log wins,
 * and of two equal ones that both canvass, the lower id.
 */
export function handleRival(core: Core, request: Message): void {
  const { log, suspicion } = core;
  const isEqual = request.index === log.lastIndex && request.logTerm === log.lastTerm;
  const losesTie = isEqual && suspicion === "canvassing" && request.from > core.id;
  if (!losesTie && log.isUpToDate(request.index, request.logTerm)) {
    core.suspicion = "yielded";
    handleVoteRequest(core, request);
    return;
  }
  rejectVote(core, request);
  // This member need not wait for its turn. Its earlier grants may be outdated by now.
  core.tracker.resetVotes();
  canvass(core);
}
