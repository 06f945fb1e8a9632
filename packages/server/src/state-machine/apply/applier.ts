// Step 9 of the write path: alarms, permissions, then the request.
import {
  ApiError,
  apiError,
  type DecodedProposal,
  etcdserverpb,
  limits,
  type raftinternalpb,
  type WriteConsumer,
} from "@kvorum/api";
import type { LeaseId, LogIndex } from "@kvorum/base";
import type { SlicedWrite } from "@kvorum/mvcc";
import {
  isJumpPending,
  jumpPuts,
  type RevisionJump,
  targetOf,
} from "../../data-dir/revision-jump.ts";
import type { Cluster } from "../../shared/cluster/cluster.ts";
import type { Logger } from "../../shared/observe/logger.ts";
import { AuthApplier, refuse } from "../auth/auth-applier.ts";
import type { AuthInfo } from "../auth/auth-info.ts";
import { RequestRefusals } from "../auth/request-refusals.ts";
import { putCost, QUOTA_USER, type Quota, txnCost } from "../quota.ts";
import type { OpenedStore } from "../store/open-store.ts";
import type { AppliedResponse } from "./applied-response.ts";
import { revisionBumpOf } from "./revision-bump.ts";

const { AlarmRequest_AlarmAction: AlarmAction, AlarmType } = etcdserverpb;
const NONE: AppliedResponse = { kind: "none" };
/** How many of a revoked lease's keys the audit log names. A lease may have millions. */
const REVOKED_KEYS_NAMED_MAX = 1_000;

export interface ApplierOptions {
  readonly opened: OpenedStore;
  readonly cluster: Cluster;
  readonly quota: Quota;
  readonly logger: Logger;
  /** The quota was found exceeded while applying: this member should raise NOSPACE. */
  readonly onQuotaExceeded: () => void;
  /** Called when an entry sets the cluster version. */
  readonly onClusterVersion: (version: string, previous: string) => void;
}

/** The write of an entry that can be long. */
type Write = Pick<SlicedWrite<AppliedResponse>, "runSlice" | "end">;

/**
 * Applies one decoded entry to the store. The result is a function of the state and the entry
 * alone, so that every member comes to the same state. A refusal is thrown as an ApiError and is the
 * same on every member; the local size of the engine only decides whether it raises NOSPACE.
 */
export class Applier {
  readonly #options: ApplierOptions;
  readonly #auth: AuthApplier;
  readonly #refusals: RequestRefusals;
  /** What `prepare` has made of the next entry: its write, or the refusal that `apply` throws. */
  #prepared: Write | ApiError | undefined;
  /** The quota cost of the transaction that was begun last. */
  #txnCost = 0;

  constructor(options: ApplierOptions) {
    const { opened, logger } = options;
    this.#options = options;
    this.#auth = new AuthApplier(opened.auth, logger);
    this.#refusals = new RequestRefusals(opened.auth, () => opened.lessor);
  }

  /**
   * Does one time slice of the work of an entry that can be long, and leaves the state that others
   * see as it is. It is optional: `apply` does what is left at once. But once it was called for an
   * entry, that entry must be applied next.
   * @returns false if it should be called again, in a later turn
   */
  prepare(proposal: DecodedProposal, consumer: WriteConsumer): boolean {
    if (this.#prepared instanceof ApiError) return true;
    if (proposal.other?.revisionJump !== undefined) this.#options.opened.store.prepareJump();
    try {
      this.#prepared ??= this.#beginWrite(proposal, consumer);
      return this.#prepared?.runSlice() ?? true;
    } catch (error) {
      if (!isRefusal(error)) throw error;
      this.#prepared = error;
      return true;
    }
  }

  /**
   * @param consumer if false, nothing is read for the response
   * @throws ApiError the request was refused; nothing was written
   */
  apply(proposal: DecodedProposal, index: LogIndex, consumer: WriteConsumer): AppliedResponse {
    const { store, auth } = this.#options.opened;
    if (proposal.put !== undefined) {
      const cost = putCost(proposal.put);
      this.#refuseWhenCorrupt();
      this.#refuseWhenCapped(cost);
      if (auth.isEnabled) refuse(this.#refusals.put(userOf(proposal), proposal.put));
      return this.#checkQuota(cost, store.put(proposal.put, consumer));
    }
    const write = this.#prepared ?? this.#beginWrite(proposal, consumer);
    this.#prepared = undefined;
    if (write instanceof ApiError) throw write;
    if (write !== undefined) {
      const response = write.end();
      return proposal.txn === undefined ? response : this.#checkQuota(this.#txnCost, response);
    }
    if (proposal.other === undefined) return NONE;
    if (proposal.other.revisionJump !== undefined) return this.#jump(proposal.other.revisionJump);
    const bump = revisionBumpOf(proposal);
    if (bump > 0) {
      const { done } = store.bumpRevision(bump);
      return { kind: "compaction", revision: store.currentRevision, done };
    }
    if (isCorruptCapped(proposal.other)) this.#refuseWhenCorrupt();
    return this.#applyOther(proposal.other, userOf(proposal), index);
  }

  /** @returns undefined for an entry that is always short @throws ApiError as `apply` */
  #beginWrite(proposal: DecodedProposal, consumer: WriteConsumer): Write | undefined {
    if (proposal.put !== undefined) return undefined;
    const { store, auth } = this.#options.opened;
    const { txn, deleteRange, other } = proposal;
    if (txn !== undefined) {
      this.#txnCost = txnCost(txn);
      this.#refuseWhenCorrupt();
      this.#refuseWhenCapped(this.#txnCost);
      if (auth.isEnabled) refuse(this.#refusals.txn(userOf(proposal), txn));
      return store.beginTxn(txn, consumer);
    }
    if (deleteRange !== undefined) {
      this.#refuseWhenCorrupt();
      if (auth.isEnabled) refuse(this.#refusals.deleteRange(userOf(proposal), deleteRange));
      return store.beginDeleteRange(deleteRange, consumer);
    }
    // If an entry has several requests, the first in etcd's order counts.
    if (other?.leaseRevoke === undefined || other.compaction || other.leaseGrant) return undefined;
    this.#refuseWhenCorrupt();
    refuse(this.#refusals.leaseKeys(userOf(proposal), "write", other.leaseRevoke.ID));
    return this.#beginRevoke(other.leaseRevoke.ID);
  }

  #applyOther(
    request: raftinternalpb.InternalRaftRequest,
    who: AuthInfo,
    index: LogIndex,
  ): AppliedResponse {
    const { opened, cluster, onClusterVersion } = this.#options;
    const { store, lessor } = opened;
    if (request.compaction !== undefined) {
      const { done } = store.compact(request.compaction.revision);
      return { kind: "compaction", revision: store.currentRevision, done };
    }
    if (request.leaseGrant !== undefined) return this.#grant(request.leaseGrant);
    if (request.leaseCheckpoint !== undefined) {
      for (const { ID, remainingTTL } of request.leaseCheckpoint.checkpoints) {
        lessor.checkpoint(ID, remainingTTL);
      }
      return { kind: "leaseCheckpoint" };
    }
    if (request.alarm !== undefined) return this.#alarm(request.alarm, who);
    if (request.clusterVersionSet !== undefined) {
      const previous = cluster.version;
      cluster.setVersion(request.clusterVersionSet.ver);
      onClusterVersion(request.clusterVersionSet.ver, previous);
    }
    if (request.clusterMemberAttrSet !== undefined) {
      const { memberID, memberAttributes } = request.clusterMemberAttrSet;
      const member = cluster.member(memberID);
      if (member !== undefined) {
        cluster.put({
          ...member,
          name: memberAttributes?.name ?? "",
          clientUrls: memberAttributes?.clientUrls ?? [],
        });
      }
    }
    if (request.downgradeInfoSet !== undefined) {
      const { enabled, ver } = request.downgradeInfoSet;
      cluster.setDowngrade({ enabled, targetVersion: enabled ? ver : "" });
    }
    return this.#auth.apply(request, who, index) ?? NONE;
  }

  /** No alarm refuses it, since a restored cluster with an alarm must serve to be disarmed. */
  #jump(jump: RevisionJump): AppliedResponse {
    const { opened, logger } = this.#options;
    const { store, buffered } = opened;
    const { restoredRevision } = jump;
    const get = buffered.get.bind(buffered);
    if (restoredRevision > 0 && !isJumpPending(get, restoredRevision)) return NONE;
    const from = store.currentRevision;
    const revision = targetOf(jump, from);
    const { done } = store.jumpTo(revision);
    for (const { bucket, key, value } of jumpPuts(jump, revision)) buffered.put(bucket, key, value);
    logger.info("a new history begins, and earlier revisions are compacted", { from, revision });
    return { kind: "compaction", revision, done };
  }

  #grant(request: etcdserverpb.LeaseGrantRequest): AppliedResponse {
    const cost = limits.quotaLeaseBytes;
    this.#refuseWhenCapped(cost);
    const ttl = this.#options.opened.lessor.grant(request.ID, request.TTL);
    return this.#checkQuota(cost, { kind: "leaseGrant", id: request.ID, ttl });
  }

  /** The lease lasts until the deletion of its keys becomes visible. An unknown one has none. */
  #beginRevoke(id: LeaseId): Write {
    const { store, lessor } = this.#options.opened;
    const deleted = lessor.keyCountOf(id);
    const firstKeys: string[] = [];
    const deletion = store.beginDeleteKeys(noteFirst(lessor.iterateKeys(id), firstKeys));
    return {
      runSlice: () => deletion.runSlice(),
      end: () => {
        lessor.revoke(id, () => deletion.end());
        return { kind: "leaseRevoke", revision: store.currentRevision, deleted, firstKeys };
      },
    };
  }

  #alarm(request: etcdserverpb.AlarmRequest, who: AuthInfo): AppliedResponse {
    const { alarms } = this.#options.opened;
    const alarm = { memberID: request.memberID, alarm: request.alarm };
    const isAutomatic = who.username === QUOTA_USER.username && who.revision === 0;
    const wasAutomatic = alarms.isAutomatic(alarm);
    switch (request.action) {
      case AlarmAction.GET:
        return { kind: "alarm", alarms: alarms.list(request.alarm) };
      case AlarmAction.ACTIVATE:
        return { kind: "alarm", alarms: alarms.activate(alarm, { isAutomatic }) };
      case AlarmAction.DEACTIVATE:
        return { kind: "alarm", alarms: alarms.deactivate(alarm), wasAutomatic };
      default:
        return { kind: "alarm", alarms: [] };
    }
  }

  #refuseWhenCorrupt(): void {
    if (this.#options.opened.alarms.has(AlarmType.CORRUPT)) throw apiError("corrupt");
  }

  #refuseWhenCapped(cost: number): void {
    if (cost > 0 && this.#options.opened.alarms.has(AlarmType.NOSPACE)) throw apiError("noSpace");
  }

  /**
   * A write that passed the quota when it was proposed may exceed it by now. All members have
   * applied it, so it succeeds; etcd reports NOSPACE for it. The alarm refuses the later writes.
   */
  #checkQuota(cost: number, response: AppliedResponse): AppliedResponse {
    const { quota, onQuotaExceeded } = this.#options;
    if (!quota.allows(cost)) onQuotaExceeded();
    return response;
  }
}

/** Passes the keys on, and adds the first ones to `first`. */
function* noteFirst(keys: Iterable<string>, first: string[]): Generator<string, void, void> {
  for (const key of keys) {
    if (first.length < REVOKED_KEYS_NAMED_MAX) first.push(key);
    yield key;
  }
}

function userOf({ username, authRevision }: DecodedProposal): AuthInfo {
  return { username, revision: authRevision };
}

/** A CORRUPT alarm refuses these, like all writes of keys. Alarms, auth and membership still work. */
function isCorruptCapped({
  range,
  compaction,
  leaseGrant,
}: raftinternalpb.InternalRaftRequest): boolean {
  return range !== undefined || compaction !== undefined || leaseGrant !== undefined;
}

/** True for an error from the error table. Any other error from an apply means a broken state. */
export function isRefusal(error: unknown): error is ApiError {
  return error instanceof ApiError;
}
