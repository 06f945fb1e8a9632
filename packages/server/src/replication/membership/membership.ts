import { ApiError, type ApiErrorName, apiError, apiErrorText } from "@kvorum/api";
import { type Clock, hexId, isPeerUrl, type MemberId, messageOf, utf8 } from "@kvorum/base";
import { ConfChangeType, type RawNode } from "@kvorum/raft";
import type { Cluster } from "../../shared/cluster/cluster.ts";
import { type ClusterMember, memberToJson } from "../../shared/cluster/cluster-member.ts";
import { memberId } from "../../shared/cluster/ids.ts";
import { parseListenUrls } from "../../shared/config/listen-url.ts";
import type { Logger } from "../../shared/observe/logger.ts";
import type { Caller, ConfChanges } from "./conf-changes.ts";
import { isLastVoter } from "./last-voter.ts";
import { promotionOf } from "./promotion.ts";
import { type ClusterHealth, checkAdd, checkPromote, checkRemove } from "./reconfiguration.ts";

/** A learner may vote once it has this share of the leader's log. Source: etcd readyPercentThreshold. */
const LEARNER_READY_SHARE = 0.9;

/** Pause before the leader is looked for and asked again. */
const ASK_AGAIN_MS = 50;

export interface MembershipOptions {
  readonly cluster: Cluster;
  readonly changes: ConfChanges;
  readonly node: RawNode;
  readonly clock: Clock;
  readonly logger: Logger;
  /** --strict-reconfig-check */
  readonly isStrict: boolean;
  readonly health: () => ClusterHealth;
  /** 5 s + 2 election time-outs */
  readonly requestTimeoutMs: number;
  /** This member leads and could not promote a learner; for the metrics. */
  readonly onPromotionFailed?: (reason: string) => void;
  /**
   * Asks the leader to promote; for a member that isn't the leader. Undefined: it could not.
   * @throws ApiError why it refuses
   */
  readonly promoteAtLeader: (
    id: MemberId,
    token: string | undefined,
  ) => Promise<readonly ClusterMember[] | undefined>;
}

/** Handles clients' membership changes. They are checked here and decided through Raft. */
export class Membership {
  readonly #options: MembershipOptions;
  /** Learners that were promoted while this member led, for the metrics. */
  promotions = 0;

  constructor(options: MembershipOptions) {
    this.#options = options;
  }

  /** Resolves to the new member. Only a joiner brings an id and a name. */
  async add(
    request: Pick<ClusterMember, "peerUrls" | "isLearner"> &
      Partial<Pick<ClusterMember, "id" | "name">>,
    caller: Caller,
  ): Promise<ClusterMember> {
    const { clock, changes, health } = this.#options;
    const peerUrls = checkedUrls(request.peerUrls);
    const { isLearner, name = "" } = request;
    const check = this.#strictly("add", { "peer-urls": peerUrls }, () =>
      checkAdd(health(), { isLearner }),
    );
    const id = request.id ?? memberId(peerUrls, "", Math.floor(clock.wallMs() / 1000));
    const member: ClusterMember = { id, peerUrls, isLearner, name, clientUrls: [] };
    const type = isLearner ? ConfChangeType.AddLearnerNode : ConfChangeType.AddNode;
    const context = utf8(memberToJson(member));
    await changes.propose({ type, nodeId: id, context }, { check, caller });
    return member;
  }

  /** This and all others resolve to the members after the change. */
  async remove(id: MemberId, caller: Caller): Promise<readonly ClusterMember[]> {
    const { cluster, changes, health } = this.#options;
    const isRefused = this.#strictly("remove", { "member-id": hexId(id) }, () =>
      checkRemove(health(), id),
    );
    const check = () =>
      isRefused() ?? (isLastVoter(id, cluster.voters()) ? "notEnoughStarted" : undefined);
    const change = { type: ConfChangeType.RemoveNode, nodeId: id, context: new Uint8Array(0) };
    await changes.propose(change, { check, caller });
    return this.members();
  }

  /** Replaces a member's peer URLs, in the order given. @throws ApiError badMemberUrls, and others */
  async update(
    id: MemberId,
    peerUrls: readonly string[],
    caller: Caller,
  ): Promise<readonly ClusterMember[]> {
    checkedUrls(peerUrls);
    const member: ClusterMember = { id, peerUrls, isLearner: false, name: "", clientUrls: [] };
    const context = utf8(memberToJson(member));
    const change = { type: ConfChangeType.UpdateNode, nodeId: id, context };
    await this.#options.changes.propose(change, { check: () => undefined, caller });
    return this.members();
  }

  /**
   * Makes a learner a voter. Only the leader knows whether the learner has caught up, so this waits
   * for a leader and asks it, until the request times out. Source: etcd PromoteMember.
   */
  async promote(id: MemberId, caller: Caller): Promise<readonly ClusterMember[]> {
    const { node, clock, promoteAtLeader, requestTimeoutMs } = this.#options;
    const deadlineMs = clock.nowMs() + requestTimeoutMs;
    const { metadata } = caller;
    const token = metadata?.get("token") ?? metadata?.get("authorization");
    while (!caller.cancelled) {
      try {
        if (node.isLeader) return await this.promoteHere(id, caller);
      } catch (error) {
        if (!isNotLeader(error)) throw error;
      }
      const isLed = !node.isLeader && node.leader !== 0n;
      const members = isLed ? await promoteAtLeader(id, token) : undefined;
      if (members !== undefined) return members;
      if (clock.nowMs() >= deadlineMs) throw apiError(node.leader === 0n ? "noLeader" : "timeout");
      await new Promise<void>((resolve) => {
        clock.after(ASK_AGAIN_MS, resolve);
      });
    }
    throw apiError("timeout");
  }

  /** @throws ApiError also when this member doesn't lead */
  async promoteHere(id: MemberId, caller: Caller): Promise<readonly ClusterMember[]> {
    const { health, changes } = this.#options;
    const isRefused = this.#strictly("promote", { "member-id": hexId(id) }, () =>
      checkPromote(health()),
    );
    const check = () => this.#checkReady(id) ?? isRefused();
    try {
      await changes.propose(promotionOf(id), { check, caller });
    } catch (error) {
      if (!isNotLeader(error)) this.#options.onPromotionFailed?.(messageOf(error));
      throw error;
    }
    this.promotions++;
    return this.members();
  }

  /** For a learner that knows that it has caught up. */
  promoteSelf(caller: Caller): Promise<void> {
    const { node, health, changes } = this.#options;
    const fields = { "member-id": hexId(node.id) };
    const check = this.#strictly("promote", fields, () => checkPromote(health()));
    return changes.propose(promotionOf(node.id), { check, caller });
  }

  members(): ClusterMember[] {
    return this.#options.cluster.members();
  }

  /** Checks that this member leads and the learner has caught up. Non-learners fail later. */
  #checkReady(id: MemberId): ApiErrorName | undefined {
    const { node } = this.#options;
    if (!node.isLeader) return "notLeader";
    const { progress } = node.status();
    const leaderMatch = progress.get(node.id)?.match ?? 0;
    const learner = progress.get(id);
    if (learner === undefined || learner.match >= leaderMatch * LEARNER_READY_SHARE) return;
    return "learnerNotReady";
  }

  /** A check that --strict-reconfig-check asks for, with a line in the log when it refuses. */
  #strictly(
    what: "add" | "remove" | "promote",
    fields: Readonly<Record<string, unknown>>,
    check: () => ApiErrorName | undefined,
  ): () => ApiErrorName | undefined {
    const { isStrict, logger } = this.#options;
    return () => {
      const reason = isStrict ? check() : undefined;
      if (reason !== undefined) {
        logger.warn(`rejecting member ${what} request`, { ...fields, reason });
      }
      return reason;
    };
  }
}

function isNotLeader(error: unknown): boolean {
  return error instanceof ApiError && error.message === apiErrorText("notLeader");
}

/** @returns them trimmed and sorted. @throws ApiError badMemberUrls */
function checkedUrls(texts: readonly string[]): string[] {
  const parsed = parseListenUrls(texts);
  if (parsed.kind === "error" || texts.length === 0 || !texts.every(isPeerUrl)) {
    throw apiError("badMemberUrls");
  }
  return parsed.value.map((url) => url.href);
}
