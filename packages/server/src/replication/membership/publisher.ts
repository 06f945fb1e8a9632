import { ApiError, apiError, apiErrorText, raftinternalpb } from "@kvorum/api";
import type { Clock, MemberId } from "@kvorum/base";
import { NO_CLIENT_URL } from "../../shared/cluster/cluster-member.ts";
import type { ProposalIds } from "../consensus/proposals/proposal-ids.ts";
import type { Proposer } from "../consensus/proposals/proposer.ts";

const { InternalRaftRequest } = raftinternalpb;

/** Pause before a failed proposal is made again. */
const RETRY_MS = 100;

/**
 * Proposals that a member makes on its own behalf: its name and client URLs, the cluster version,
 * and a restore's jump. Each is repeated until it is applied; the last two only while it leads.
 */
export class Publisher {
  readonly #proposer: Proposer;
  readonly #ids: ProposalIds;
  readonly #clock: Clock;
  /** What is not applied yet: each makes its proposal again. */
  readonly #unsettled = new Set<() => void>();
  #stopped = false;

  constructor(options: {
    readonly proposer: Proposer;
    readonly ids: ProposalIds;
    readonly clock: Clock;
  }) {
    this.#proposer = options.proposer;
    this.#ids = options.ids;
    this.#clock = options.clock;
  }

  /** Resolves once the cluster knows this member's attributes. */
  publishAttributes(member: {
    readonly id: MemberId;
    readonly name: string;
    readonly clientUrls: readonly string[];
  }): Promise<void> {
    const clientUrls = member.clientUrls.length > 0 ? [...member.clientUrls] : [NO_CLIENT_URL];
    return this.untilApplied({
      clusterMemberAttrSet: {
        memberID: member.id,
        memberAttributes: { name: member.name, clientUrls },
      },
    });
  }

  /**
   * Resolves once the cluster has the version.
   * @param version "X.Y.0"
   * @throws ApiError "notLeader" when this member leads no more: the next leader may know better
   */
  setClusterVersion(version: string, isLeader: () => boolean): Promise<void> {
    return this.untilApplied({ clusterVersionSet: { ver: version } }, isLeader);
  }

  /**
   * Repeats all proposals that are not applied yet. Called when a leader's snapshot has replaced
   * entries, since there is no telling whether these proposals were among them.
   */
  repeat(): void {
    for (const attempt of [...this.#unsettled]) attempt();
  }

  stop(): void {
    this.#stopped = true;
  }

  /** @throws ApiError "notLeader" once the request is not wanted any more */
  untilApplied(
    request: Partial<raftinternalpb.InternalRaftRequest>,
    isWanted = () => true,
  ): Promise<void> {
    return new Promise((resolve, reject) => {
      const attempt = () => {
        if (this.#stopped || !this.#unsettled.has(attempt)) return;
        if (!isWanted()) {
          this.#unsettled.delete(attempt);
          reject(apiError("notLeader"));
          return;
        }
        const id = this.#ids.next();
        const data = InternalRaftRequest.encode({
          ...InternalRaftRequest.decode(new Uint8Array()),
          ...request,
          header: { ID: id, username: "", authRevision: 0 },
        }).finish();
        const retry = () => {
          this.#clock.after(RETRY_MS, attempt);
        };
        try {
          const low = Number(BigInt.asUintN(48, id));
          this.#proposer.proposeEncoded(low, data, {
            applied: () => {
              this.#unsettled.delete(attempt);
              resolve();
            },
            failed: (error) => (isLostWithLeader(error) ? attempt() : retry()),
            endsWithTerm: true,
            get isWithdrawn() {
              return !isWanted();
            },
          });
        } catch (error) {
          if (!(error instanceof ApiError)) throw error;
          // Overloaded or stopping: the next attempt finds out which.
          retry();
        }
      };
      this.#unsettled.add(attempt);
      attempt();
    });
  }
}

/** Whether the proposal failed because the leader changed; the new one can be asked at once. */
function isLostWithLeader(error: ApiError): boolean {
  return error.message === apiErrorText("leaderChanged");
}
