import { ApiError, apiErrorText } from "@kvorum/api";
import {
  type Clock,
  goDuration,
  type LeaseId,
  type MainRevision,
  type MemberId,
  messageOf,
  rethrowInvariant,
} from "@kvorum/base";
import { type HashCaller, MvccError } from "@kvorum/mvcc";
import type { Cluster } from "../../shared/cluster/cluster.ts";
import type { ClusterMember } from "../../shared/cluster/cluster-member.ts";
import { refuse } from "../../state-machine/auth/auth-applier.ts";
import type { OpenedStore } from "../../state-machine/store/open-store.ts";
import type { Consensus } from "../consensus/consensus.ts";
import { PrimaryLeases } from "../lease/primary-leases.ts";
import { callerFor } from "../membership/conf-changes.ts";
import type { Membership } from "../membership/membership.ts";
import type {
  DowngradeEnabledResponse,
  HashAsker,
  PeerHashResponse,
  PeerKeepAliveResponse,
  PeerQueries,
  PeerTimeToLiveResponse,
  PeerVersions,
  PromoteResponse,
} from "../peer/peer-host.ts";

/** The pace of a hash is judged after this. */
const HASH_TRIAL_MS = 500;

/** Assume at least 100 MB/s: a slower start may only mean that the disk or CPU was busy. */
const HASH_BYTES_PER_MS_MIN = 100_000;

/**
 * Give up if a hash is projected to take more time-outs than this. The requester's time-out may be
 * longer than this member's.
 */
const HASH_TIMEOUTS_MAX = 1.5;

export interface PeerResponderOptions {
  readonly opened: OpenedStore;
  readonly cluster: Cluster;
  readonly consensus: Consensus;
  readonly clock: Clock;
  readonly membership: () => Membership;
  readonly storageVersion: () => string;
}

/** Responds to the other members' queries. */
export class PeerResponder implements PeerQueries {
  readonly #options: PeerResponderOptions;
  readonly #leases: PrimaryLeases;

  constructor(options: PeerResponderOptions) {
    this.#options = options;
    this.#leases = new PrimaryLeases(options);
  }

  members(): readonly ClusterMember[] {
    return this.#options.cluster.members();
  }

  async promote(id: MemberId, token: string | undefined): Promise<PromoteResponse> {
    try {
      const { consensus, clock } = this.#options;
      const caller = callerFor(clock, consensus.requestTimeoutMs);
      const { auth } = this.#options.opened;
      const who = token === undefined ? undefined : await auth.holderOf(token, caller);
      refuse((who && auth.loginRefusal(who)) ?? auth.adminRefusal(who));
      const members = await this.#options.membership().promoteHere(id, caller);
      return { kind: "promoted", members };
    } catch (error) {
      switch (error instanceof ApiError ? error.message : "") {
        case apiErrorText("memberNotFound"):
          return { kind: "unknown-member" };
        case apiErrorText("memberNotLearner"):
          return { kind: "not-a-learner" };
        case apiErrorText("learnerNotReady"):
          return { kind: "learner-not-ready" };
        default:
          return failed(error);
      }
    }
  }

  async hashKv(revision: MainRevision, caller: HashAsker): Promise<PeerHashResponse> {
    try {
      const { opened, clock, consensus } = this.#options;
      const timed = timedCaller(caller, clock, caller.timeoutMs ?? consensus.requestTimeoutMs);
      return { kind: "hash", ...(await opened.store.hashKv(revision, timed)) };
    } catch (error) {
      switch (error instanceof ApiError ? error.message : "") {
        case apiErrorText("compacted"):
          return { kind: "compacted" };
        case apiErrorText("futureRevision"):
          return { kind: "future-revision" };
        default:
          return failed(error);
      }
    }
  }

  renewLeases(ids: readonly LeaseId[]): Promise<number[]> {
    return this.#leases.renewBatch(ids);
  }

  leaseKeepAlive(id: LeaseId): Promise<PeerKeepAliveResponse> {
    return new Promise((resolve) => {
      this.#leases.renew(id, (outcome) => {
        if (outcome === "leaseNotFound") resolve({ kind: "not-found" });
        else if (outcome === "notPrimaryLessor") resolve({ kind: "not-primary" });
        else resolve({ kind: "renewed", ttlSeconds: outcome });
      });
    });
  }

  leaseTimeToLive(id: LeaseId, withKeys: boolean): Promise<PeerTimeToLiveResponse> {
    return this.#leases.timeToLive(id, withKeys);
  }

  downgradeEnabled(): Promise<DowngradeEnabledResponse> {
    const { consensus, cluster } = this.#options;
    return new Promise((resolve) => {
      consensus.reads.wait({
        ready: () => resolve({ kind: "known", enabled: cluster.downgrade.enabled }),
        failed: (error) => resolve(failed(error)),
      });
    });
  }

  version(): PeerVersions {
    const { cluster, storageVersion } = this.#options;
    let storage = "";
    try {
      storage = storageVersion();
    } catch (error) {
      // The store has reported this read as the member's fault, and a listener must not throw.
      if (!(error instanceof MvccError && error.code === "UNREADABLE")) throw error;
    }
    return {
      cluster: cluster.version === "" ? undefined : cluster.version,
      storage: storage === "" ? undefined : storage,
    };
  }
}

function failed(error: unknown): { readonly kind: "failed"; readonly reason: string } {
  rethrowInvariant(error);
  return { kind: "failed", reason: messageOf(error) };
}

/**
 * Wraps another member's hash request, which waits no longer than `timeoutMs`. Hashing is
 * aborted when the store is clearly too large to finish in time. Otherwise that member would wait
 * in vain at every start.
 */
export function timedCaller(caller: HashCaller, clock: Clock, timeoutMs: number): HashCaller {
  const startMs = clock.nowMs();
  return {
    get cancelled() {
      return caller.cancelled;
    },
    onProgress(readBytes, totalBytes) {
      const tookMs = clock.nowMs() - startMs;
      if (tookMs < HASH_TRIAL_MS) return;
      const bytesPerMs = Math.max(readBytes / tookMs, HASH_BYTES_PER_MS_MIN);
      if (totalBytes / bytesPerMs <= HASH_TIMEOUTS_MAX * timeoutMs) return;
      throw new Error(
        `${totalBytes} bytes can't be hashed within ${goDuration(timeoutMs)}; ` +
          "--feature-gates CompactHashCheck=true compares stores of any size",
      );
    },
  };
}
