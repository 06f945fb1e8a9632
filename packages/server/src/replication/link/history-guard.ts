import { historypb } from "@kvorum/api";
import { hexId, type LogIndex, type MemberId, messageOf } from "@kvorum/base";
import { MvccError } from "@kvorum/mvcc";
import type { AppliedHistory } from "../../data-dir/history/applied-history.ts";
import { compareHistories } from "../../data-dir/history/compare-histories.ts";
import { type History, requireShort } from "../../data-dir/history/history.ts";
import { withOlderEpochs } from "../../data-dir/history/older-epochs.ts";
import type { Get } from "../../data-dir/stores/position.ts";
import { FOUNDING_TERM } from "../../data-dir/wal/records.ts";
import type { Cluster } from "../../shared/cluster/cluster.ts";
import { hasPublished } from "../../shared/cluster/cluster-member.ts";
import type { Consensus } from "../consensus/consensus.ts";
import type { DivergenceWatch } from "../consistency/divergence-watch.ts";
import type { HistoryGate } from "../peer/history-gate.ts";
import { peerLimits } from "../peer/limits.ts";
import type { ReplicationOptions } from "../replication-options.ts";

export interface HistoryGuardOptions {
  readonly member: Pick<ReplicationOptions, "clock" | "logger" | "onFault">;
  readonly id: MemberId;
  readonly cluster: Cluster;
  readonly applied: AppliedHistory;
  /** Reads the store, which has the older epochs. */
  readonly get: Get;
  /** The history of the WAL as the start has found it. The store may be far behind that. */
  readonly logged: History;
  /** The members whose client URLs are in entries of that WAL which the store lacked. */
  readonly publishedInLog: ReadonlySet<MemberId>;
  readonly consensus: () => Pick<Consensus, "node" | "reads">;
  readonly divergence: Pick<DivergenceWatch, "heard">;
}

type Announcement = historypb.Announcement & { readonly history: History };

/**
 * - "other": the two histories contradict each other.
 * - "emptied": one has published, and has no entry of a leader any more.
 * - "ahead": one has applied what the other's cluster has not committed.
 * - "pending": that is being found out.
 */
interface Refusal {
  readonly kind: "other" | "emptied" | "ahead" | "pending";
  readonly reason: string;
  /** It counts for a quorum against this member. */
  readonly isAgainstUs: boolean;
}

interface Heard {
  /** Undefined while the member is silent. */
  announcement: Announcement | undefined;
  refusal: Refusal | undefined;
  /** The numbers of its first and its last response since it has been against this member. */
  responses: { readonly first: number; readonly last: number };
}

/** A member whose history has nothing in common with ours, and the ReadIndex that tests it. */
interface Doubt {
  readonly index: LogIndex;
  state: "pending" | "unconfirmed" | "ahead" | "admitted";
}

/** How often the log repeats that a member is refused. */
const REMINDER_MS = 30_000;

/**
 * Keeps members of different histories apart, and ends this member if a quorum of its voters is of
 * another one. A member that announces no history, as etcd doesn't, is admitted.
 */
export class HistoryGuard implements HistoryGate {
  readonly #options: HistoryGuardOptions;
  /** What each member has last said at its own URL. */
  readonly #heard = new Map<MemberId, Heard>();
  readonly #doubts = new Map<MemberId, Doubt>();
  /** Those that remembered this member while it was blank. */
  readonly #remembering = new Set<MemberId>();
  /** When each member that has published began to send requests as a blank one. */
  readonly #blankSinceMs = new Map<MemberId, number>();
  readonly #logged = new Map<MemberId, { readonly kind: Refusal["kind"]; readonly atMs: number }>();
  #responseCount = 0;
  #hasEnded = false;

  constructor(options: HistoryGuardOptions) {
    this.#options = options;
  }

  /** If so, no Raft message goes to that member or is taken from it. */
  refuses(id: MemberId): boolean {
    return this.#hasEnded || this.#heard.get(id)?.refusal !== undefined;
  }

  /** How many members respond, and are refused. */
  get refusedCount(): number {
    return this.#options.cluster.members().filter(({ id }) => {
      const { announcement, refusal } = this.#heard.get(id) ?? {};
      return announcement && refusal && refusal.kind !== "pending";
    }).length;
  }

  announce(to: MemberId, { findsYouAhead = false, history = this.#ours() } = {}): string {
    const { id, applied, consensus } = this.#options;
    const announcement = {
      from: id,
      history,
      samples: applied.samples(),
      isBlank: this.#isBlankTo(to),
      remembersYou: this.#remembers(to),
      findsYouAhead,
      hasLeader: consensus().node.leader !== 0n,
    };
    return Buffer.from(historypb.Announcement.encode(announcement).finish()).toString("base64");
  }

  respond(from: MemberId, announced: string): ReturnType<HistoryGate["respond"]> {
    const theirs = this.#decode(from, announced);
    const refusal = theirs && (this.#judge(theirs) ?? this.#judgeBlank(theirs));
    if (refusal !== undefined) this.#log(from, refusal);
    // With the older epochs that have decided it, the other member comes to the same result.
    const history = theirs ? this.#oursFor(theirs.history) : this.#ours();
    const announcement = this.announce(from, { findsYouAhead: refusal?.kind === "ahead", history });
    return { announcement, isRefused: refusal !== undefined };
  }

  heard(from: MemberId, announced: string): boolean {
    const announcement = this.#decode(from, announced);
    const refusal = announcement && this.#judge(announcement);
    const before = this.#heard.get(from);
    const last = ++this.#responseCount;
    const goesOn = before?.announcement !== undefined && before.refusal?.isAgainstUs;
    const responses = { first: goesOn ? before.responses.first : last, last };
    this.#note(from, { announcement, refusal, responses });
    return refusal === undefined;
  }

  /** A refusal stays, since the member's streams may. */
  missed(id: MemberId): void {
    const before = this.#heard.get(id);
    if (before === undefined) return;
    // The member may come back with other data.
    if (before.announcement && this.#doubts.get(id)?.state === "admitted") this.#doubts.delete(id);
    this.#note(id, { ...before, announcement: undefined });
  }

  /** Call it when this member's history has grown: streams outlive their handshakes. */
  compareAgain(): void {
    for (const [id, heard] of this.#heard) {
      if (heard.announcement === undefined) continue;
      const { refusal = heard.refusal } = this.#compare(heard.announcement);
      this.#note(id, { ...heard, refusal });
    }
  }

  #note(id: MemberId, heard: Heard): void {
    const { announcement, refusal } = heard;
    this.#heard.set(id, heard);
    this.#options.divergence.heard(id, refusal ? undefined : announcement);
    if (announcement === undefined || refusal === undefined) return;
    this.#log(id, refusal);
    this.#endIfContradicted();
  }

  /** Until the store has passed the WAL's commit index, the WAL knows more. */
  #ours(): History {
    const { applied, logged } = this.#options;
    const history = applied.build();
    return history.index > logged.index ? history : { ...logged, origin: history.origin };
  }

  /** Our history, with older epochs if the recent ones don't tell how it relates to `theirs`. */
  #oursFor(theirs: History): History {
    const ours = this.#ours();
    const found = compareHistories({ name: "", history: ours }, { name: "", history: theirs });
    try {
      return found.kind === "unknown" ? withOlderEpochs(this.#options.get, ours, theirs) : ours;
    } catch (error) {
      // The store has reported it to `onFault`, and the member is about to end.
      if (error instanceof MvccError && error.code === "UNREADABLE") return ours;
      throw error;
    }
  }

  #compare({ from, history }: Announcement): { isSame: boolean; refusal?: Refusal } {
    const ours = { name: "this member", history: this.#oursFor(history) };
    const found = compareHistories(ours, { name: `member ${hexId(from)}`, history });
    if (found.kind !== "other") return { isSame: found.kind === "same" };
    return {
      isSame: false,
      refusal: { kind: "other", reason: found.difference, isAgainstUs: true },
    };
  }

  #judge(theirs: Announcement): Refusal | undefined {
    const { from, history } = theirs;
    const { isSame, refusal } = this.#compare(theirs);
    if (refusal !== undefined) return refusal;
    if (theirs.remembersYou && this.#isBlankTo(from)) {
      this.#remembering.add(from);
      const reason = `this member has no entry of any leader, but member ${hexId(from)} has seen it run`;
      return { kind: "emptied", reason, isAgainstUs: true };
    }
    if (theirs.findsYouAhead) {
      const reason = aheadText("this member", this.#ours().index);
      return { kind: "other", reason, isAgainstUs: true };
    }
    if (!isSame) return this.#judgeUnknown(theirs);
    this.#options.applied.learnOrigin(history.origin);
    this.#doubts.delete(from);
    return undefined;
  }

  /**
   * Only for requests: by the time that a response arrives, its sender may well have published. A
   * new member's publication can overtake its request too, so only repeated requests prove a loss.
   */
  #judgeBlank({ from, isBlank }: Announcement): Refusal | undefined {
    if (!isBlank || !this.#remembers(from)) {
      this.#blankSinceMs.delete(from);
      return undefined;
    }
    const nowMs = this.#options.member.clock.nowMs();
    const sinceMs = this.#blankSinceMs.getOrInsert(from, nowMs);
    const kind = nowMs - sinceMs > peerLimits.probeTimeoutMs ? "emptied" : "pending";
    const reason = `member ${hexId(from)} has run before, but had no entry of any leader when it sent a request`;
    return { kind, reason, isAgainstUs: false };
  }

  /**
   * Two histories may share nothing: one that began with etcd or 0.3.0 lacks its origin and its
   * early terms. But no member is ahead of its cluster's commit index.
   */
  #judgeUnknown({ from, history, hasLeader }: Announcement): Refusal | undefined {
    const ours = this.#ours();
    let doubt = this.#doubts.get(from);
    if (doubt?.state === "ahead" && history.index >= doubt.index) {
      const reason = aheadText(`member ${hexId(from)}`, history.index);
      return { kind: "ahead", reason, isAgainstUs: false };
    }
    const lacksOurOrigin = ours.origin !== undefined && history.origin === undefined;
    // Only a member without a leader can win an election here. One that has a leader may be this
    // member's only way to catch up, and is still trusted when that leader fails.
    if (!lacksOurOrigin && hasLeader) {
      this.#doubts.set(from, { index: history.index, state: "admitted" });
      return undefined;
    }
    if (history.index <= ours.index || !(lacksOurOrigin || hasProposal(ours))) return undefined;
    // A founder that this member has never seen run must not outvote what it has acknowledged.
    const isSuspect =
      lacksOurOrigin &&
      !hasLeader &&
      hasProposal(ours) &&
      this.#options.cluster.member(from) &&
      !this.#remembers(from);
    if (doubt?.state === "unconfirmed" && !isSuspect) doubt.state = "admitted";
    if (doubt?.state === "admitted") return undefined;
    if (doubt?.state !== "pending") doubt = this.#doubt(from, history.index);
    const reason = `nothing shows yet that entry ${doubt.index} of member ${hexId(from)} is of this cluster`;
    return { kind: "pending", reason, isAgainstUs: false };
  }

  #doubt(from: MemberId, index: LogIndex): Doubt {
    const { applied, consensus } = this.#options;
    const doubt: Doubt = { index, state: "pending" };
    this.#doubts.set(from, doubt);
    consensus().reads.wait({
      isProbe: true,
      ready() {
        doubt.state = applied.index < index ? "ahead" : "admitted";
      },
      failed() {
        doubt.state = "unconfirmed";
      },
    });
    return doubt;
  }

  /**
   * A member publishes only once it has applied a leader's entry. Those that remembered an earlier
   * life stay refused until this life has a proposal, which then tells the two apart.
   */
  #isBlankTo(id: MemberId): boolean {
    const { applied, logged } = this.#options;
    if (this.#remembering.has(id)) return !hasProposal(this.#ours());
    return Math.max(applied.term, logged.epochs.at(-1)?.term ?? 0) <= FOUNDING_TERM;
  }

  #remembers(id: MemberId): boolean {
    const { cluster, publishedInLog } = this.#options;
    const member = cluster.member(id);
    return publishedInLog.has(id) || (member !== undefined && hasPublished(member));
  }

  /** The quorum must have been against it at one moment: a member may have been replaced since. */
  #endIfContradicted(): void {
    const { id, cluster, member, applied, logged } = this.#options;
    // During the replay the store may still name voters that the WAL has removed.
    if (applied.index < logged.index) return;
    const voters = cluster.voters();
    const against = voters.flatMap((voter) => {
      const { announcement, refusal, responses } = this.#heard.get(voter.id) ?? {};
      return announcement && refusal?.isAgainstUs
        ? { ...announcement, refusal, ...responses! }
        : [];
    });
    const side = ({ history }: Announcement) => ({ name: "", history });
    const quorum = against
      .map((one) =>
        against
          .filter(({ first, last }) => first <= one.first && one.first <= last)
          .filter((two) => compareHistories(side(one), side(two)).kind !== "other"),
      )
      .find((group) => group.length > voters.length / 2);
    if (quorum === undefined || this.#hasEnded) return;
    this.#hasEnded = true;
    const members = quorum.map(({ from }) => from);
    member.onFault(contradicted(id, members, quorum[0]!.refusal));
  }

  #decode(from: MemberId, announced: string): Announcement | undefined {
    if (announced === "") return undefined;
    try {
      const decoded = historypb.Announcement.decode(Buffer.from(announced, "base64"));
      // Another member may have taken over the URL.
      if (decoded.from !== from) return undefined;
      return { ...decoded, history: requireShort(decoded.history) };
    } catch (error) {
      const fields = { "remote-peer-id": hexId(from), error: messageOf(error) };
      this.#options.member.logger.warn("failed to read a member's history", fields);
      return undefined;
    }
  }

  #log(id: MemberId, { kind, reason }: Refusal): void {
    const { clock, logger } = this.#options.member;
    const last = this.#logged.get(id);
    if (last?.kind === kind && clock.nowMs() - last.atMs < REMINDER_MS) return;
    this.#logged.set(id, { kind, atMs: clock.nowMs() });
    const fields = { "remote-peer-id": hexId(id), reason };
    if (kind === "pending") logger.info("checking the history of a member", fields);
    else logger.error("refusing a member of another history", fields);
  }
}

function hasProposal({ epochs, index }: History): boolean {
  return epochs.some(({ proposalIndex }) => proposalIndex > 0 && proposalIndex <= index);
}

function aheadText(who: string, index: LogIndex): string {
  return `they differ, since ${who} has applied entry ${index}, which the other's cluster has not committed`;
}

function contradicted(id: MemberId, quorum: readonly MemberId[], refusal: Refusal): Error {
  const others = `members ${quorum.map(hexId).join(", ")}`;
  const replace = `run "kvorumctl member remove ${hexId(id)}" and "kvorumctl member add" against them, and start this member on an empty data directory`;
  const error = new Error(
    refusal.kind === "emptied"
      ? `This member's data directory was emptied or restored, but ${others} have gone on: ` +
          `${refusal.reason}. It has forgotten its votes. To rejoin, ${replace}. To restore the ` +
          "cluster, stop the others and restore them from the same snapshot."
      : `This member is of another history than ${others}, which are a quorum: ${refusal.reason}. ` +
          "Members were restored from different snapshots, or one is from before a restore. If " +
          `the others have the right data, ${replace}. If this member has, save a snapshot of it ` +
          "with kvorumutl, and restore all members from that.",
  );
  // The cause is in the data directory and not in the code, so a stack trace would only mislead.
  error.stack = error.message;
  return error;
}
