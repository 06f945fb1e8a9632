import { isDeepStrictEqual } from "node:util";
import { ApiError, etcdserverpb, type joinpb, type raftinternalpb } from "@kvorum/api";
import { goQuote, hexId, type MemberId, rethrowInvariant } from "@kvorum/base";
import type { Cluster } from "../../../shared/cluster/cluster.ts";
import type { ClusterMember } from "../../../shared/cluster/cluster-member.ts";
import type { OpenedStore } from "../../../state-machine/store/open-store.ts";
import type { Consensus } from "../../consensus/consensus.ts";
import type { JoinCaller, PeerSponsor } from "../../peer/peer-host.ts";
import type { ReplicationOptions } from "../../replication-options.ts";
import { callerFor } from "../conf-changes.ts";
import type { Membership } from "../membership.ts";
import { type ClusterHealth, checkAdd, checkRemove } from "../reconfiguration.ts";
import { askPresence, type Sighting } from "./ask-presence.ts";
import {
  admittedName,
  describe,
  findPredecessor,
  hasNeverRun,
  staysLearner,
  suspectUrls,
} from "./predecessor.ts";
import { joinTiming } from "./waiting.ts";

export interface SponsorOptions {
  readonly member: ReplicationOptions;
  readonly cluster: Cluster;
  readonly opened: Pick<OpenedStore, "alarms" | "auth">;
  readonly consensus: Pick<Consensus, "node" | "reads" | "requestTimeoutMs">;
  readonly membership: Membership;
  readonly health: () => ClusterHealth;
  readonly propose: (request: Partial<raftinternalpb.InternalRaftRequest>) => Promise<unknown>;
  /** The members whose publication was in the WAL, but not in the store, at the start. */
  readonly publishedInLog: ReadonlySet<MemberId>;
  /** Pending from a restore until the restored members have elected a leader. */
  readonly jump: { readonly isPending: boolean };
  /** Those of this member's note, until it serves. */
  readonly founderUrls: () => readonly string[];
  /** Aborted with an ApiError when this member stops. */
  readonly signal: AbortSignal;
}

type Outcome = NonNullable<joinpb.JoinResponse["outcome"]>;

const NO_QUORUM =
  "no quorum of the cluster responds, so start its other members. If their data are lost, " +
  "restart one member that has data with --force-new-cluster (docs/operations/recovery.md#a-lost-quorum)";

const JUMP_PENDING =
  "the cluster was restored, and admits nobody until a quorum of its restored members has started. " +
  "Restore the others from the same snapshot, or restore one member alone in --initial-cluster";

const NEEDS_CERTIFICATE =
  "authentication is on, and a member gets all data without a login. Give it a peer certificate " +
  "and the others --peer-client-cert-auth, add its URL to the others' --join, or run " +
  '"kvorumctl member add" first';

const { DEACTIVATE } = etcdserverpb.AlarmRequest_AlarmAction;

/**
 * Admits the empty members that ask this one, with the membership changes that an operator would
 * make. It keeps no state between requests, so a kill at any step only makes the joiner ask again.
 *
 * ```
 *  catch up -> call the joiner back -> find its predecessor
 *    never run:  give it the joiner's name, and the joiner its id
 *    has run:    disarm its alarms -> remove it -> add the joiner as a learner
 *    none:                                         add the joiner as a learner
 * ```
 */
export class Sponsor implements PeerSponsor {
  readonly #options: SponsorOptions;
  #isChanging = false;

  constructor(options: SponsorOptions) {
    this.#options = options;
  }

  presence(): joinpb.Presence {
    const { cluster, consensus } = this.#options;
    const value = { clusterId: cluster.id, hasLeader: consensus.node.leader !== 0n };
    return { state: { $case: "running", value } };
  }

  async admit(joiner: joinpb.JoinRequest, caller: JoinCaller): Promise<joinpb.JoinResponse> {
    try {
      return { outcome: await this.#admit(joiner, caller) };
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      return { outcome: unavailable(error.message) };
    }
  }

  async #admit(joiner: joinpb.JoinRequest, { hasCertificate }: JoinCaller): Promise<Outcome> {
    const { member, cluster, opened, jump } = this.#options;
    const mismatch = this.#findMismatch(joiner);
    if (mismatch !== undefined) return unavailable(mismatch);
    if (jump.isPending) return unavailable(JUMP_PENDING);
    const secondVoter = this.#awaitedSecondVoter();
    if (secondVoter === undefined && !(await this.#reachesQuorum())) return this.#noQuorum();
    // A joiner might not reach this member until its URLs are checked.
    if (member.phase.isBefore("promoting")) return queued(`${member.name} is still starting`);
    // The response to an earlier request of the same process was lost.
    if (cluster.member(joiner.id) !== undefined) return this.#admitted(joiner.id);
    if (cluster.isRemoved(joiner.id)) return refused("it was removed meanwhile; start it again");
    if (cluster.downgrade.enabled)
      return unavailable('a downgrade is enabled; end it with "kvorumctl downgrade cancel"');

    // The members are read before the call, so none of them can be the process that responds.
    const members = cluster.members();
    const reachedUrls = await this.#callBack(joiner, suspectUrls(members, joiner));
    if (!Array.isArray(reachedUrls)) return reachedUrls;
    const needsListing = opened.auth.isEnabled && !hasCertificate;
    const { predecessor, refusal } = findPredecessor(members, joiner, reachedUrls);
    const isAllowed = !needsListing || predecessor || (await this.#isListed(joiner, reachedUrls));
    const isSame = members.every((each) => each === cluster.member(each.id));
    if (this.#isChanging || !isSame || members.length !== cluster.members().length)
      return queued("another change of the members is in progress");

    if (refusal !== undefined) return refused(refusal);
    if (!isAllowed) return refused(NEEDS_CERTIFICATE);
    if (predecessor !== undefined && staysLearner(predecessor) !== joiner.staysLearner)
      return { $case: "staysLearner", value: !joiner.staysLearner };
    if (secondVoter === undefined) return this.#change(joiner, predecessor);
    if (predecessor === secondVoter) return this.#admitted(secondVoter.id);
    return queued(`the cluster has no quorum until member ${describe(secondVoter)} starts`);
  }

  /** A member that has not got as far as its own addition can't be forced. */
  #noQuorum(): Outcome {
    const { member, cluster, consensus } = this.#options;
    if (cluster.member(consensus.node.id) !== undefined) return unavailable(NO_QUORUM);
    return unavailable(
      `${member.name} has not caught up since it joined, so start the other members of its ` +
        `cluster. If their data are lost, stop ${member.name}, empty its data directory, and start it`,
    );
  }

  /** Says why the joiner was not meant for this cluster. */
  #findMismatch({ clusterId, clusterToken }: joinpb.JoinRequest): string | undefined {
    const { member, cluster } = this.#options;
    const { name, joinToken } = member;
    // A load balancer may pass the request to another member than the one that the joiner has seen.
    if (clusterId !== cluster.id)
      return `${name} is of cluster ${hexId(cluster.id)}, not ${hexId(clusterId)}: correct --join`;
    if (!joinToken || !clusterToken || joinToken === clusterToken) return undefined;
    const tokens = `${goQuote(joinToken)}, and this member ${goQuote(clusterToken)}`;
    return `${name} has --initial-cluster-token ${tokens}: correct that flag or --join`;
  }

  /** Whether the joiner responds at a URL of this member's --join, however that is spelt. */
  async #isListed(joiner: joinpb.JoinRequest, reachedUrls: readonly string[]): Promise<boolean> {
    const { member, signal } = this.#options;
    const { joinUrls = [] } = member;
    if (reachedUrls.some((url) => joinUrls.includes(url))) return true;
    const sightings = await Promise.all(
      joinUrls.map((url) => askPresence({ ...member, signal }, url)),
    );
    signal.throwIfAborted();
    return sightings.flat().some(({ state }) => confirms(state, joiner));
  }

  /** If so, this member's list of members and its users are up to date. */
  async #reachesQuorum(): Promise<boolean> {
    const { consensus, signal } = this.#options;
    if (consensus.node.leader === 0n) return false;
    const [read] = await Promise.allSettled([consensus.reads.catchUp()]);
    signal.throwIfAborted();
    return read.status === "fulfilled";
  }

  /**
   * The voter that an operator has added to a sole one, which leaves no quorum until it starts. It
   * needs none: this member has every entry that the two can have committed.
   */
  #awaitedSecondVoter(): ClusterMember | undefined {
    const { cluster, consensus, publishedInLog } = this.#options;
    const { id, appliedIndex, committedIndex } = consensus.node;
    const [other, ...more] = cluster.voters().filter((voter) => voter.id !== id);
    const isOneOfTwo = more.length === 0 && cluster.member(id)?.isLearner === false;
    if (other === undefined || !isOneOfTwo || appliedIndex < committedIndex) return undefined;
    return hasNeverRun(other) && !publishedInLog.has(other.id) ? other : undefined;
  }

  /** @returns the URLs at which the joiner confirms its request, or why that is not enough */
  async #callBack(joiner: joinpb.JoinRequest, urls: string[]): Promise<string[] | Outcome> {
    const { member, cluster, signal } = this.#options;
    const timeoutMs = joinTiming.presenceMs(member);
    const states = await Promise.all(
      urls.map((url) =>
        member.peerClient
          .getPresence({ url, timeoutMs, signal }, cluster.id)
          .catch((error: Error) => {
            rethrowInvariant(error);
            return { $case: "failed", value: error.message } as const;
          }),
      ),
    );
    signal.throwIfAborted();
    const reachedUrls = urls.filter((_, i) => confirms(states[i]!, joiner));
    if (joiner.peerUrls.some((url) => reachedUrls.includes(url))) return reachedUrls;
    const [url, state] = [urls[0], states[0]];
    const remedy = "correct --initial-advertise-peer-urls or --listen-peer-urls";
    if (state?.$case === "running")
      return refused(`a running member responds at ${url}: ${remedy}`);
    const why = state?.$case === "failed" ? state.value : `another process responds at ${url}`;
    return unavailable(`${member.name} can't call this member back (${why}): ${remedy}`);
  }

  async #change(joiner: joinpb.JoinRequest, old: ClusterMember | undefined): Promise<Outcome> {
    const { member, propose } = this.#options;
    const keepsId = old !== undefined && hasNeverRun(old);
    const obstacle = keepsId ? undefined : this.#findObstacle(joiner, old);
    if (obstacle !== undefined) return obstacle;
    this.#isChanging = true;
    try {
      // With a name, the member counts as having run, even if its disk is lost at once.
      const memberAttributes = { name: admittedName(joiner), clientUrls: [] };
      if (keepsId) await propose({ clusterMemberAttrSet: { memberID: old.id, memberAttributes } });
      else await this.#addLearner(joiner, old);
    } finally {
      this.#isChanging = false;
    }
    const id = keepsId ? old.id : joiner.id;
    member.logger.info("admitted a member", { name: joiner.name, "member-id": hexId(id) });
    return this.#admitted(id);
  }

  /** Why the joiner could not be added after the removal of `old`. If so, `old` stays. */
  #findObstacle(joiner: joinpb.JoinRequest, old: ClusterMember | undefined): Outcome | undefined {
    const { member } = this.#options;
    const health = this.#options.health();
    const members = health.members.filter((each) => each !== old);
    const learners = members.filter(({ isLearner }) => isLearner);
    const learnersMax = Math.min(member.learnersMax, joiner.learnersMax);
    if (learners.length >= learnersMax) {
      const blockers = learners.map(
        (each) =>
          `; learner ${describe(each)} ` +
          (health.isActive(each.id)
            ? "must be promoted first"
            : `is down: start it, or run "kvorumctl member remove ${hexId(each.id)}"`),
      );
      return queued(`--max-learners ${learnersMax} allows no further learner${blockers.join("")}`);
    }
    if (old !== undefined && health.isActive(old.id))
      return unavailable(`member ${describe(old)} is still connected`);
    // A lost learner goes in any case. A lost voter may need its slot before the check can pass.
    if (old?.isLearner) return undefined;
    const isUnsafe =
      (old && checkRemove(health, old.id)) ?? checkAdd({ ...health, members }, { isLearner: true });
    if (!member.strictReconfigCheck || !isUnsafe) return undefined;
    return unavailable("--strict-reconfig-check waits until enough voters have been up for 5 s");
  }

  async #addLearner(joiner: joinpb.JoinRequest, old: ClusterMember | undefined): Promise<void> {
    const { member, consensus, membership, opened, propose } = this.#options;
    const caller = callerFor(member.clock, consensus.requestTimeoutMs);
    if (old !== undefined) {
      const fields = { name: old.name, "member-id": hexId(old.id) };
      member.logger.warn("replacing a member that has lost its data", fields);
      // First, since nobody would know of them after the removal.
      for (const alarm of opened.alarms.list())
        if (alarm.memberID === old.id) await propose({ alarm: { ...alarm, action: DEACTIVATE } });
      await membership.remove(old.id, caller);
    }
    const { id, peerUrls } = joiner;
    await membership.add({ id, peerUrls, name: admittedName(joiner), isLearner: true }, caller);
  }

  #admitted(memberId: MemberId): Outcome {
    const { cluster, founderUrls } = this.#options;
    const others = cluster
      .members()
      .flatMap(({ id, peerUrls }) => (id === memberId ? [] : { id, peerUrls: [...peerUrls] }));
    const value = { clusterId: cluster.id, memberId, others, founderUrls: [...founderUrls()] };
    return { $case: "admitted", value };
  }
}

/** Anybody can read a joiner's request, so its id alone would prove nothing. */
function confirms(state: Sighting["state"], joiner: joinpb.JoinRequest): boolean {
  return state.$case === "empty" && isDeepStrictEqual(state.value.request, joiner);
}

const queued = (value: string): Outcome => ({ $case: "queued", value });
const unavailable = (value: string): Outcome => ({ $case: "unavailable", value });
const refused = (value: string): Outcome => ({ $case: "refused", value });
