import { v3lockpb } from "@kvorum/api";
import type { Method } from "@kvorum/grpc";
import { KeyClaims } from "./key-claims.ts";
import {
  foundBy,
  KeyQueue,
  leaseOf,
  putOf,
  type QueueServiceOptions,
  rangeAt,
  rangeOf,
  wasCreatedAt,
} from "./key-queue.ts";
import { type LongLivedCaller, longLivedUnary } from "./long-lived-call.ts";

/**
 * v3lockpb.Lock: a lock is a queue of keys, one per contender. The first key is the holder's, and
 * Unlock deletes it. Source: etcd's v3lock and concurrency.Mutex.
 */
export class LockService {
  readonly #options: QueueServiceOptions;
  readonly #keyClaims: KeyClaims;

  constructor(options: QueueServiceOptions) {
    this.#options = options;
    this.#keyClaims = new KeyClaims(options.client);
  }

  methods(): [string, Method][] {
    const { LockRequest, UnlockRequest } = v3lockpb;
    const { openStreams } = this.#options;
    return [
      [
        "/v3lockpb.Lock/Lock",
        longLivedUnary(LockRequest, openStreams, (request, caller) => this.#lock(request, caller)),
      ],
      [
        "/v3lockpb.Lock/Unlock",
        longLivedUnary(UnlockRequest, undefined, (request, caller) =>
          this.#unlock(request, caller),
        ),
      ],
    ];
  }

  /** Responds at once if the caller holds the lock. A lease that asks again keeps its position. */
  async #lock(request: v3lockpb.LockRequest, caller: LongLivedCaller): Promise<Uint8Array> {
    const { client } = this.#options;
    const lease = await leaseOf(client, caller, request.lease);
    const queue = new KeyQueue(request.name, this.#options);
    const key = queue.keyOf(lease);
    const claim = { queue, key, caller, isRetryPossible: request.lease !== 0n };
    return this.#keyClaims.use(claim, async (leave) => {
      const joined = await client.txn(caller, {
        compare: [wasCreatedAt(key, 0)],
        // A new key is the first only if it is alone. To sort a long queue would delay all writes.
        success: [
          putOf({ key, value: NO_BYTES, lease }),
          rangeOf({ ...queue.range, countOnly: true }),
        ],
        failure: [rangeOf({ key }), rangeOf(queue.first)],
      });
      const createRevision = joined.succeeded
        ? joined.header!.revision
        : foundBy(joined, 0)!.createRevision;
      const isFirst = joined.succeeded
        ? rangeAt(joined, 1)!.count === 1
        : foundBy(joined, 1)!.createRevision === createRevision;
      try {
        const header = isFirst
          ? joined.header
          : await queue.waitUntilFirst(caller, { key, createRevision });
        return v3lockpb.LockResponse.encode({ header, key }).finish();
      } catch (error) {
        leave(createRevision);
        throw error;
      }
    });
  }

  async #unlock({ key }: v3lockpb.UnlockRequest, caller: LongLivedCaller): Promise<Uint8Array> {
    const { header } = await this.#options.client.delete(caller, key);
    return v3lockpb.UnlockResponse.encode({ header }).finish();
  }
}

const NO_BYTES = new Uint8Array(0);
