import { apiError, etcdserverpb, type mvccpb } from "@kvorum/api";
import { type LeaseId, lastingCopy, type MainRevision } from "@kvorum/base";
import type { WatchHub } from "@kvorum/mvcc";
import type { OpenStreams } from "../call/open-streams.ts";
import type { LocalClient } from "./local-client.ts";
import type { LongLivedCaller } from "./long-lived-call.ts";
import { watchKeys } from "./watch-keys.ts";

/** What the services of locks and elections need. */
export interface QueueServiceOptions {
  /** Reads and writes the keys of the queues. */
  readonly client: LocalClient;
  /** Serves the waiters' watches. */
  readonly hub: WatchHub;
  readonly openStreams: OpenStreams;
}

type RangeRequest = Partial<etcdserverpb.RangeRequest>;

const {
  Compare_CompareResult: CompareResult,
  Compare_CompareTarget: CompareTarget,
  RangeRequest_SortOrder: SortOrder,
  RangeRequest_SortTarget: SortTarget,
  WatchCreateRequest_FilterType: FilterType,
} = etcdserverpb;

/** TTL of the lease for a caller that names none. Source: defaultSessionTTL of etcd. */
const SESSION_TTL_SECONDS = 60;

/**
 * The queue for a lock or an election. Each waiter has a key, `name/` plus its lease id in hex,
 * that is deleted with the lease. Keys are ordered by create revision; the first holds the lock or
 * leads. etcd's clients follow the same rules and may wait in the same queue.
 *
 * `client/src/concurrency/key-queue.ts` implements these rules too, over the network. The two have a ten-line
 * loop in common, and an interface for sharing it would be just as long.
 */
export class KeyQueue {
  readonly #name: Uint8Array;
  readonly #client: LocalClient;
  readonly #hub: WatchHub;

  constructor(name: Uint8Array, { client, hub }: Pick<QueueServiceOptions, "client" | "hub">) {
    this.#name = name;
    this.#client = client;
    this.#hub = hub;
  }

  /** The queue key for this lease's holder. */
  keyOf(lease: LeaseId): Buffer {
    return lastingCopy(this.#name, Buffer.from(`/${lease.toString(16)}`));
  }

  /** The range of all keys in the queue. "0" is the character after "/". */
  get range(): { readonly key: Buffer; readonly rangeEnd: Buffer } {
    return {
      key: lastingCopy(this.#name, Buffer.from("/")),
      rangeEnd: lastingCopy(this.#name, Buffer.from("0")),
    };
  }

  /** The request for the queue's first key. */
  get first(): RangeRequest {
    return { ...this.range, limit: 1, sortOrder: SortOrder.ASCEND, sortTarget: SortTarget.CREATE };
  }

  /** A condition that holds if no key came before this revision. */
  hasNoneBefore(createRevision: MainRevision): etcdserverpb.Compare {
    const { key, rangeEnd } = this.range;
    return { ...wasCreatedAt(key, createRevision - 1), rangeEnd, result: CompareResult.GREATER };
  }

  /**
   * Resolves when this key is the first, to the header of the read that showed it.
   * @throws ApiError "sessionExpired" if the key is gone by then
   */
  async waitUntilFirst(
    caller: LongLivedCaller,
    { key, createRevision }: { readonly key: Uint8Array; readonly createRevision: MainRevision },
  ): Promise<etcdserverpb.ResponseHeader | undefined> {
    await this.#waitForEarlierKeys(caller, createRevision);
    const { header, kvs } = await this.#client.range(caller, { key, keysOnly: true });
    caller.signal.throwIfAborted();
    // The lease has ended, or the key was deleted. A recreated key has a new position in the queue.
    if (kvs[0]?.createRevision !== createRevision) throw apiError("sessionExpired");
    return header;
  }

  async #waitForEarlierKeys(caller: LongLivedCaller, createRevision: MainRevision): Promise<void> {
    const before = { sortOrder: SortOrder.DESCEND, maxCreateRevision: createRevision - 1 };
    const last = { ...this.first, ...before };
    for (;;) {
      const { header, kvs } = await this.#client.range(caller, last);
      caller.signal.throwIfAborted();
      if (kvs.length === 0) return;
      await watchKeys(this.#hub, {
        key: kvs[0]!.key,
        startRevision: header!.revision + 1,
        filters: [FilterType.NOPUT],
        signal: caller.signal,
        take: () => "done",
      });
    }
  }
}

/** The lease that a request names, or else a new one, which nobody renews. */
export async function leaseOf(
  client: LocalClient,
  caller: LongLivedCaller,
  lease: LeaseId,
): Promise<LeaseId> {
  if (lease !== 0n) return lease;
  const { ID } = await client.leaseGrant(caller, SESSION_TTL_SECONDS);
  caller.signal.throwIfAborted();
  return ID;
}

/** @param revision 0: the key does not exist */
export function wasCreatedAt(key: Uint8Array, revision: MainRevision): etcdserverpb.Compare {
  return {
    key,
    rangeEnd: NO_BYTES,
    result: CompareResult.EQUAL,
    target: CompareTarget.CREATE,
    targetUnion: { $case: "createRevision", value: revision },
  };
}

export function rangeOf(request: RangeRequest): etcdserverpb.RequestOp {
  return { request: { $case: "requestRange", value: { ...EMPTY_RANGE, ...request } } };
}

export function putOf(
  put: Pick<etcdserverpb.PutRequest, "key" | "value" | "lease">,
): etcdserverpb.RequestOp {
  return { request: { $case: "requestPut", value: { ...EMPTY_PUT, ...put } } };
}

export function deletion(key: Uint8Array): etcdserverpb.RequestOp {
  const value = { key, rangeEnd: NO_BYTES, prevKv: false };
  return { request: { $case: "requestDeleteRange", value } };
}

/** The response of the range at this index of a transaction. */
export function rangeAt(
  { responses }: etcdserverpb.TxnResponse,
  index: number,
): etcdserverpb.RangeResponse | undefined {
  const response = responses[index]?.response;
  return response?.$case === "responseRange" ? response.value : undefined;
}

/** The first key that this range has found. */
export function foundBy(txn: etcdserverpb.TxnResponse, index: number): mvccpb.KeyValue | undefined {
  return rangeAt(txn, index)?.kvs[0];
}

const NO_BYTES = new Uint8Array(0);

const EMPTY_RANGE = etcdserverpb.RangeRequest.decode(NO_BYTES);
const EMPTY_PUT = etcdserverpb.PutRequest.decode(NO_BYTES);
