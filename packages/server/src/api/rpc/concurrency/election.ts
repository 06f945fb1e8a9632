import { apiError, type etcdserverpb, v3electionpb } from "@kvorum/api";
import type { LeaseId } from "@kvorum/base";
import type { Method, StreamCall } from "@kvorum/grpc";
import { KeyClaims } from "./key-claims.ts";
import { deletion, foundBy, KeyQueue, leaseOf, putOf, rangeOf, wasCreatedAt } from "./key-queue.ts";
import { type LongLivedCaller, longLivedUnary } from "./long-lived-call.ts";
import { type ObserveOptions, openObserve } from "./observe-election.ts";

/** A key in an election's queue, and the lease that it is attached to. */
interface Candidate {
  readonly key: Uint8Array;
  readonly createRevision: number;
  readonly lease: LeaseId;
}

/**
 * v3electionpb.Election: a queue of candidates. Each is a key whose value is its proclamation, and
 * the first one leads. Source: etcd's v3election and concurrency.Election.
 */
export class ElectionService {
  readonly #options: ObserveOptions;
  readonly #keyClaims: KeyClaims;

  constructor(options: ObserveOptions) {
    this.#options = options;
    this.#keyClaims = new KeyClaims(options.client);
  }

  methods(): [string, Method][] {
    const { CampaignRequest, ProclaimRequest, LeaderRequest, ResignRequest } = v3electionpb;
    const { openStreams } = this.#options;
    return [
      [
        "/v3electionpb.Election/Campaign",
        longLivedUnary(CampaignRequest, openStreams, (request, caller) =>
          this.#campaign(request, caller),
        ),
      ],
      [
        "/v3electionpb.Election/Proclaim",
        longLivedUnary(ProclaimRequest, undefined, (request, caller) =>
          this.#proclaim(request, caller),
        ),
      ],
      [
        "/v3electionpb.Election/Leader",
        longLivedUnary(LeaderRequest, undefined, (request, caller) =>
          this.#leader(request, caller),
        ),
      ],
      [
        "/v3electionpb.Election/Observe",
        { kind: "stream", open: (call: StreamCall) => openObserve(call, this.#options) },
      ],
      [
        "/v3electionpb.Election/Resign",
        longLivedUnary(ResignRequest, undefined, (request, caller) =>
          this.#resign(request, caller),
        ),
      ],
    ];
  }

  /** Responds once the caller leads, with the header of the transaction that queued it. */
  async #campaign(
    { name, value, lease: asked }: v3electionpb.CampaignRequest,
    caller: LongLivedCaller,
  ): Promise<Uint8Array> {
    const { client } = this.#options;
    const lease = await leaseOf(client, caller, asked);
    const queue = new KeyQueue(name, this.#options);
    const key = queue.keyOf(lease);
    const claim = { queue, key, caller, isRetryPossible: asked !== 0n };
    return this.#keyClaims.use(claim, async (leave) => {
      const joined = await client.txn(caller, {
        compare: [wasCreatedAt(key, 0)],
        success: [putOf({ key, value, lease })],
        failure: [rangeOf({ key })],
      });
      const before = foundBy(joined, 0);
      const createRevision = before?.createRevision ?? joined.header!.revision;
      let isWaiting = false;
      try {
        const isNews = before !== undefined && Buffer.compare(before.value, value) !== 0;
        if (isNews) await this.#announce(caller, { key, createRevision, lease }, value);
        isWaiting = true;
        await queue.waitUntilFirst(caller, { key, createRevision });
      } catch (error) {
        // If only the wait failed, the key stays: its owner may campaign again.
        if (!isWaiting || caller.signal.aborted) leave(createRevision);
        throw error;
      }
      const leader = { name, key, rev: createRevision, lease };
      return v3electionpb.CampaignResponse.encode({ header: joined.header, leader }).finish();
    });
  }

  async #proclaim(
    { leader, value }: v3electionpb.ProclaimRequest,
    caller: LongLivedCaller,
  ): Promise<Uint8Array> {
    const own = await this.#resume(leader, caller);
    const header = await this.#announce(caller, own, value);
    return v3electionpb.ProclaimResponse.encode({ header }).finish();
  }

  /** Puts a candidate's value, unless its key was deleted or recreated. */
  async #announce(
    caller: LongLivedCaller,
    { key, createRevision, lease }: Candidate,
    value: Uint8Array,
  ): Promise<etcdserverpb.ResponseHeader | undefined> {
    const { succeeded, header } = await this.#options.client.txn(caller, {
      compare: [wasCreatedAt(key, createRevision)],
      success: [putOf({ key, value, lease })],
      failure: [],
    });
    if (!succeeded) throw apiError("electionNotLeader");
    return header;
  }

  async #leader(
    { name }: v3electionpb.LeaderRequest,
    caller: LongLivedCaller,
  ): Promise<Uint8Array> {
    const queue = new KeyQueue(name, this.#options);
    const { header, kvs } = await this.#options.client.range(caller, queue.first);
    if (kvs.length === 0) throw apiError("electionNoLeader");
    return v3electionpb.LeaderResponse.encode({ header, kv: kvs[0] }).finish();
  }

  /** Deletes the candidate's key, unless it was deleted or recreated meanwhile. */
  async #resign(
    { leader }: v3electionpb.ResignRequest,
    caller: LongLivedCaller,
  ): Promise<Uint8Array> {
    const { key, createRevision } = await this.#resume(leader, caller);
    const { header } = await this.#options.client.txn(caller, {
      compare: [wasCreatedAt(key, createRevision)],
      success: [deletion(key)],
      failure: [],
    });
    return v3electionpb.ResignResponse.encode({ header }).finish();
  }

  /**
   * The candidate that a request names. If it has no lease, it gets a new one, as in a campaign.
   */
  async #resume(
    leader: v3electionpb.LeaderKey | undefined,
    caller: LongLivedCaller,
  ): Promise<Candidate> {
    if (leader === undefined) throw apiError("electionLeaderMissing");
    const lease = await leaseOf(this.#options.client, caller, leader.lease);
    return { key: leader.key, createRevision: leader.rev, lease };
  }
}
