import {
  apiError,
  decodeMessage,
  etcdserverpb,
  keysOfChunk,
  limits,
  ProposalField,
} from "@kvorum/api";
import { assert, type Clock, forEachInSlices, type LeaseId } from "@kvorum/base";
import type { Method, StreamCall, UnaryCall } from "@kvorum/grpc";
import type { ProposalIds } from "../../../replication/consensus/proposals/proposal-ids.ts";
import type { Proposer } from "../../../replication/consensus/proposals/proposer.ts";
import type { LeaseAuthority } from "../../../replication/lease/lease-authority.ts";
import type { WorkQueue } from "../../../shared/admission/work-queue.ts";
import type { ProposalOwner } from "../../../state-machine/apply/pending-proposals.ts";
import { refuse } from "../../../state-machine/auth/auth-applier.ts";
import { type AuthInfo, NOBODY } from "../../../state-machine/auth/auth-info.ts";
import type { Access } from "../../../state-machine/auth/range-permissions.ts";
import type { RequestRefusals } from "../../../state-machine/auth/request-refusals.ts";
import type { Quota } from "../../../state-machine/quota.ts";
import type { OpenedStore } from "../../../state-machine/store/open-store.ts";
import type { MemoryLimits } from "../api-options.ts";
import type { ClientShares } from "../call/client-shares.ts";
import { failWith } from "../call/guard.ts";
import type { Identities } from "../call/identities.ts";
import { ownerOfCall } from "../call/owner-of-call.ts";
import { unary } from "../call/unary.ts";
import { queueRead } from "../response/read-admission.ts";
import { fail, type Responder } from "../response/responder.ts";
import { KeepAlive, type Renewed } from "./keep-alive.ts";
import { ResponseFetchLimiter } from "./response-fetch-limiter.ts";

const {
  LeaseGrantRequest,
  LeaseGrantResponse,
  LeaseLeasesResponse,
  LeaseTimeToLiveRequest,
  LeaseTimeToLiveResponse,
} = etcdserverpb;

export interface LeaseServiceOptions {
  readonly clock: Clock;
  readonly opened: OpenedStore;
  readonly readQueue: WorkQueue;
  /**
   * The work queue for checking a user's permissions on a lease's keys. A check takes milliseconds
   * if the keys lie in hundreds of granted ranges. Separate from `readQueue`, so that renewals
   * don't wait for reads.
   */
  readonly permissionCheckQueue: WorkQueue;
  readonly identities: Identities;
  readonly refusals: RequestRefusals;
  readonly authority: LeaseAuthority;
  readonly limits: Pick<MemoryLimits, "largeJobsMax">;
  readonly shares: Pick<ClientShares, "admitLease">;
  readonly proposer: Proposer;
  readonly ids: ProposalIds;
  readonly quota: Quota;
  readonly responder: Responder;
  readonly onQuotaExceeded: (refuse: () => void) => void;
}

const NO_BYTES = new Uint8Array(0);

/** etcdserverpb.Lease */
export class LeaseService {
  readonly #options: LeaseServiceOptions;
  readonly #listFetches: ResponseFetchLimiter;

  constructor(options: LeaseServiceOptions) {
    this.#options = options;
    this.#listFetches = new ResponseFetchLimiter(options.clock, options.limits.largeJobsMax);
  }

  methods(): [string, Method][] {
    return [
      ["/etcdserverpb.Lease/LeaseGrant", unary((call, message) => this.#grant(call, message))],
      ["/etcdserverpb.Lease/LeaseRevoke", unary((call, message) => this.#revoke(call, message))],
      [
        "/etcdserverpb.Lease/LeaseKeepAlive",
        { kind: "stream", open: (call) => this.#keepAlive(call) },
      ],
      [
        "/etcdserverpb.Lease/LeaseTimeToLive",
        unary((call, message) => this.#timeToLive(call, message)),
      ],
      ["/etcdserverpb.Lease/LeaseLeases", unary((call) => this.#leases(call))],
    ];
  }

  #grant(call: UnaryCall, message: Buffer): void {
    const { quota, onQuotaExceeded, ids, opened, proposer, shares } = this.#options;
    if (!quota.allows(limits.quotaLeaseBytes)) {
      onQuotaExceeded(() => fail(call, apiError("noSpace")));
      return;
    }
    const request = decodeMessage(LeaseGrantRequest, message);
    while (request.ID === 0n) request.ID = ids.next() & 0x7fffffffffffffffn;
    const encoded = LeaseGrantRequest.encode(request).finish();
    this.#asUser(call, (who) => {
      const client = shares.admitLease(call);
      const owner = this.#grantOwner(call, client, request.ID);
      proposer.propose(ProposalField.leaseGrant, encoded, owner, who);
      // Counted last, since the proposer throws some of its refusals.
      opened.grantedLeases.proposed(client, request.ID);
    });
  }

  /** Responds to a grant, and settles it in the client's count. */
  #grantOwner(call: UnaryCall, client: string, id: LeaseId): ProposalOwner {
    const { opened, responder } = this.#options;
    return ownerOfCall(call, {
      applied(response) {
        assert(response.kind === "leaseGrant", `a grant got a response of kind ${response.kind}`);
        opened.grantedLeases.settled(client, id, { isGranted: true });
        const body = { header: undefined, ID: id, TTL: response.ttl, error: "" };
        call.respond(responder.withHeader(LeaseGrantResponse.encode(body).finish()));
      },
      failed: () => opened.grantedLeases.settled(client, id, { isGranted: false }),
    });
  }

  #revoke(call: UnaryCall, message: Buffer): void {
    const { proposer, responder } = this.#options;
    const { LeaseRevokeRequest } = etcdserverpb;
    // Re-encoded, so that no bytes after an end-group tag get into the entry.
    const request = LeaseRevokeRequest.encode(decodeMessage(LeaseRevokeRequest, message)).finish();
    const applied = () => call.respond(responder.withHeader(NO_BYTES));
    this.#asUser(call, (who) => {
      proposer.propose(ProposalField.leaseRevoke, request, ownerOfCall(call, { applied }), who);
    });
  }

  /**
   * Any user may propose; permissions on the lease's keys are checked when the entry is applied.
   */
  #asUser(call: UnaryCall, propose: (who: AuthInfo | undefined) => void): void {
    const { opened } = this.#options;
    this.#identified(call, (who) => {
      refuse(opened.auth.anonymousRefusal(who));
      propose(who);
    });
  }

  /** Calls `next` with the caller; with authentication off, immediately and with undefined. */
  #identified(call: UnaryCall, next: (who: AuthInfo | undefined) => void): void {
    const { identities } = this.#options;
    if (identities.areNeeded) identities.identify(call, next);
    else next(undefined);
  }

  /**
   * Like `#identified`, but runs `next` through `permissionCheckQueue`. A known token is looked up only after
   * the wait. Otherwise a change of users during the wait would make its auth revision stale.
   * @param onLateError receives the errors that occur after a wait
   */
  #identifiedInTurn(
    call: UnaryCall | StreamCall,
    next: (who: AuthInfo | undefined) => void,
    onLateError: (error: unknown) => void,
  ): void {
    const { identities, permissionCheckQueue } = this.#options;
    if (!identities.areNeeded) {
      next(undefined);
      return;
    }
    const waiting = permissionCheckQueue.run(call, () => {
      const who = identities.of(call);
      if (!(who instanceof Promise)) next(who);
      else who.then((late) => permissionCheckQueue.run(call, () => next(late))).catch(onLateError);
    });
    if (waiting instanceof Promise) waiting.catch(onLateError);
  }

  #keepAlive(call: StreamCall): void {
    const { responder, authority } = this.#options;
    const renew = (id: LeaseId, done: (renewed: Renewed) => void) => {
      const renewFor = (who: AuthInfo | undefined) => {
        this.#refuseUnpermitted(who, "write", id);
        authority.renew(id, (ttl) => done(typeof ttl === "number" ? ttl : { error: ttl }));
      };
      this.#identifiedInTurn(call, renewFor, (error) => done({ error }));
    };
    new KeepAlive(call, { responder, renew }).serve();
  }

  #timeToLive(call: UnaryCall, message: Buffer): void {
    const request = decodeMessage(LeaseTimeToLiveRequest, message);
    const failCall = (error: unknown) => failWith(call, error);
    const respondTo = (who: AuthInfo | undefined) => {
      if (request.keys) this.#refuseUnpermitted(who, "read", request.ID);
      else refuse(this.#options.opened.auth.anonymousRefusal(who));
      const asked = { ...request, deadlineMs: this.#options.authority.deadlineMs() };
      const respond = () => this.#respondTimeToLive(call, asked, who);
      if (request.keys) this.#listFetches.run(call, respond);
      else respond().catch(failCall);
    };
    this.#identifiedInTurn(call, respondTo, failCall);
  }

  async #respondTimeToLive(
    call: UnaryCall,
    asked: etcdserverpb.LeaseTimeToLiveRequest & { readonly deadlineMs: number },
    who: AuthInfo | undefined,
  ): Promise<void> {
    const { authority, clock, opened, refusals, responder } = this.#options;
    const { ID, keys: withKeys, deadlineMs } = asked;
    const { revision } = opened.auth;
    const found = await authority.timeToLive(ID, withKeys, { caller: call, deadlineMs });
    const keyChunks = found?.keyChunks ?? [];
    if (withKeys) {
      const { auth } = opened;
      const check = (keys: readonly Uint8Array[]): void => {
        if (auth.isEnabled && auth.revision !== revision) throw apiError("authOldRevision");
        refuse(refusals.keys(who ?? NOBODY, "read", keys));
      };
      // These keys come from the leader; a lagging member may not have checked them all.
      if (auth.adminRefusal(who ?? NOBODY) !== undefined) {
        await forEachInSlices(clock, keyChunks, (chunk) => check(keysOfChunk(chunk)));
      }
      check([]);
    }
    const times = { TTL: found?.ttlSeconds ?? -1, grantedTTL: found?.grantedTtlSeconds ?? 0 };
    const fields = { header: undefined, ID, ...times, keys: [] };
    const head = responder.withHeader(LeaseTimeToLiveResponse.encode(fields).finish());
    if (keyChunks.length === 0) call.respond(head);
    else call.respondParts([head, ...keyChunks]);
  }

  #leases(call: UnaryCall): void {
    this.#identified(call, (who) => {
      const { opened, readQueue } = this.#options;
      // Check this first, since sorting a million leases takes seconds.
      refuse(opened.auth.anonymousRefusal(who));
      // A list may be long, so it waits for a slot and does nothing in a trial.
      queueRead(call, readQueue, async (isTrial) => {
        if (!isTrial) await this.#respondLeases(call, who);
      });
    });
  }

  async #respondLeases(call: UnaryCall, who: AuthInfo | undefined): Promise<void> {
    const { clock, opened, responder } = this.#options;
    const parts: Uint8Array[] = [];
    await forEachInSlices(clock, opened.lessor.leases(), (ids) => {
      if (ids.length === 0) return;
      for (const id of ids) this.#refuseUnpermitted(who, "read", id);
      const leases = ids.map((ID) => ({ ID }));
      parts.push(LeaseLeasesResponse.encode({ header: undefined, leases }).finish());
    });
    call.respondParts([responder.withHeader(Buffer.alloc(0)), ...parts]);
  }

  /** @throws ApiError unless the caller has this access to every key of the lease */
  #refuseUnpermitted(who: AuthInfo | undefined, access: Access, id: LeaseId): void {
    const { opened, refusals } = this.#options;
    if (!opened.auth.isEnabled) return;
    refuse(opened.auth.anonymousRefusal(who) ?? refusals.leaseKeys(who ?? NOBODY, access, id));
  }
}
