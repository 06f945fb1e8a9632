import type { kvorumpb } from "@kvorum/api";
import { hexId, type MemberId, messageOf, pause, rethrowInvariant } from "@kvorum/base";
import type { Cluster } from "../../shared/cluster/cluster.ts";
import { type ClusterMember, NO_CLIENT_URL } from "../../shared/cluster/cluster-member.ts";
import { askPresence } from "../membership/join/ask-presence.ts";
import { peerLimits } from "../peer/limits.ts";
import type { RemoteCluster, Target } from "../peer/peer-client.ts";
import type { ReplicationOptions } from "../replication-options.ts";
import { Strangers } from "./strangers.ts";

export interface PeerCheckOptions {
  readonly member: ReplicationOptions;
  readonly id: MemberId;
  readonly cluster: Pick<Cluster, "id" | "members">;
  /** Whether Raft's messages pass to that member. */
  readonly isConnected: (id: MemberId) => boolean;
  /** Whether both members have dialed each other, and these streams are open. */
  readonly hasAllStreams: (id: MemberId) => boolean;
  /** Aborted when the member stops. */
  readonly signal: AbortSignal;
}

export type PeerReport = Omit<kvorumpb.SelfCheckResponse, "header" | "certificates" | "backup">;

/**
 * Finds what Raft tolerates until the next failure: voters that this member can't dial, other
 * clusters and empty members at the URLs of --join, and peer URLs that no longer lead here. It only
 * reports. From inside, a member that has moved can't be told from an older copy of its directory,
 * nor the wrong cluster from the right one.
 */
export class PeerCheck {
  readonly strangers: Strangers;
  readonly #options: PeerCheckOptions;
  #moveLoggedMs = Number.NEGATIVE_INFINITY;

  constructor(options: PeerCheckOptions) {
    this.#options = options;
    this.strangers = new Strangers(options.member);
  }

  /** Dials anew, since an open connection outlasts a changed URL or an expired certificate. */
  async report(): Promise<PeerReport> {
    const { member, id, cluster } = this.#options;
    const voters = cluster.members().filter((each) => each.id !== id && !each.isLearner);
    const [unreachable, emptyUrls, movedToUrls] = await Promise.all([
      Promise.all(voters.map((voter) => this.#checkVoter(voter))),
      this.#probeListed(member.joinUrls ?? []),
      this.#findMove(),
    ]);
    return {
      unreachableVoters: unreachable.flat(),
      strangers: this.strangers.recent(),
      emptyUrls,
      movedToUrls,
      embeddedLearnerIds: cluster
        .members()
        .filter(({ isLearner, clientUrls }) => isLearner && clientUrls.includes(NO_CLIENT_URL))
        .map((learner) => learner.id),
    };
  }

  /** Looks for strangers and for a move until the member stops, for the log and the metrics. */
  async watch(): Promise<void> {
    const { member, cluster, hasAllStreams, signal } = this.#options;
    for (;;) {
      await pause(member.clock, peerLimits.peerCheckMs, signal);
      if (signal.aborted) return;
      const connected = cluster.members().filter(({ id }) => hasAllStreams(id));
      const known = [...member.advertisePeerUrls, ...connected.flatMap(({ peerUrls }) => peerUrls)];
      const urls = member.joinUrls?.filter((url) => !known.includes(url)) ?? [];
      await Promise.all([this.#probeListed(urls), this.#findMove()]);
    }
  }

  async #checkVoter(voter: ClusterMember): Promise<kvorumpb.UnreachableVoter[]> {
    const isConnected = () => this.#options.isConnected(voter.id);
    const failure = await this.#dial(voter);
    if (failure === undefined && isConnected()) return [];
    return [{ id: voter.id, reason: failure ?? "it responds, but no Raft message passes" }];
  }

  /** Notes the strangers. @returns the URLs at which an empty member waits */
  async #probeListed(urls: readonly string[]): Promise<string[]> {
    const { member, signal } = this.#options;
    // Without a cluster id, so that no empty member takes the question for a call of its cluster.
    const seen = await Promise.all(urls.map((url) => askPresence({ ...member, signal }, url)));
    await Promise.all(
      seen.flat().map(async ({ url, address, state }) => {
        if (state.$case === "empty") return;
        // Also a member without --join, such as etcd, lists its members.
        const found = await this.#ask({ url, address });
        if (typeof found !== "string" && this.#isStranger(found))
          this.strangers.note({ clusterId: found.clusterId, url, hasCalled: false });
      }),
    );
    return urls.filter((_, i) => seen[i]!.some(({ state }) => state.$case === "empty"));
  }

  /**
   * Warns if this member advertises other URLs than the recorded ones, and those don't lead here.
   * `correctPeerUrls` and `warnOfStored` see to a sole member.
   * @returns the advertised URLs if so, otherwise none
   */
  async #findMove(): Promise<string[]> {
    const { member, id, cluster, hasAllStreams, signal } = this.#options;
    const { advertisePeerUrls, arePeerUrlsGiven, joinUrls, clock, logger } = member;
    const members = cluster.members();
    const self = members.find((each) => each.id === id);
    // Without either flag the advertised URLs are a default, which says nothing.
    if (self === undefined || members.length === 1 || !(arePeerUrlsGiven || joinUrls)) return [];
    if (self.peerUrls.toSorted().join() === advertisePeerUrls.toSorted().join()) return [];
    // Behind a NAT, the others may reach a URL that this member can't reach itself.
    const isReached = () => members.some((other) => hasAllStreams(other.id));
    const error = isReached() ? undefined : await this.#dial(self);
    if (error === undefined || isReached() || signal.aborted) return [];
    if (clock.nowMs() - this.#moveLoggedMs >= peerLimits.reminderMs) {
      this.#moveLoggedMs = clock.nowMs();
      const update = `kvorumctl member update ${hexId(id)} --peer-urls ${advertisePeerUrls.join()}`;
      logger.warn("this member can't be reached at the peer URLs that its cluster has recorded", {
        recorded: self.peerUrls,
        error,
        remedy: `if it has moved, run "${update}" before you restart another member`,
      });
    }
    return [...advertisePeerUrls];
  }

  /** @returns why the member responds at none of its URLs; undefined if it responds at one */
  async #dial({ id, peerUrls }: ClusterMember): Promise<string | undefined> {
    const failures = await Promise.all(
      peerUrls.map(async (url) => {
        const found = await this.#ask({ url });
        if (typeof found === "string") return found;
        const { clusterId, responderId = id } = found;
        if (this.#isStranger(found))
          return `a member of another cluster, ${hexId(clusterId)}, responds at ${url}`;
        if (responderId !== id) return `another member, ${hexId(responderId)}, responds at ${url}`;
        return undefined;
      }),
    );
    return failures.includes(undefined) ? undefined : failures.join("; ");
  }

  /**
   * Ids are derived from the first peer URLs, so all sole members that began with the default URL
   * have the same ones. Another process with this member's id is therefore a stranger too.
   */
  #isStranger({ clusterId, members, responderId, responderUrls }: RemoteCluster): boolean {
    const { member, id, cluster } = this.#options;
    const soleId = members.length === 1 ? members[0]!.id : undefined;
    const hasOwnId = (responderId ?? soleId) === id;
    return (
      clusterId !== cluster.id || (hasOwnId && responderUrls !== member.advertisePeerUrls.join())
    );
  }

  /** @returns a text if no member responds */
  async #ask(target: Pick<Target, "url" | "address">): Promise<RemoteCluster | string> {
    const { member, signal } = this.#options;
    const timeoutMs = peerLimits.probeTimeoutMs;
    try {
      return await member.peerClient.getMembersAt({ ...target, timeoutMs, signal });
    } catch (error) {
      rethrowInvariant(error);
      return messageOf(error);
    }
  }
}
