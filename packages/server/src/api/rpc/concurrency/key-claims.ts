import { ApiError, apiError, type etcdserverpb } from "@kvorum/api";
import { bytesToLatin1, type MainRevision } from "@kvorum/base";
import { deletion, type KeyQueue, wasCreatedAt } from "./key-queue.ts";
import type { Caller, LocalClient } from "./local-client.ts";

/** A call's use of a key in a queue. */
export interface Claim {
  readonly queue: KeyQueue;
  readonly key: Buffer;
  readonly caller: Caller;
  /** The caller named the lease, so it can ask for the same key again, also at another member. */
  readonly isRetryPossible: boolean;
}

interface Leaving extends Claim {
  readonly createRevision: MainRevision;
}

/** The calls on this member that use one key. */
interface Sharers {
  count: number;
  leaving: Leaving | undefined;
  /** Withdraws the deletion, if it has not been proposed yet. */
  deleting: AbortController | undefined;
}

/**
 * Deletes the keys of callers that gave up waiting for a lock or for leadership. A caller that
 * retries with the same lease takes over its old key, often before the first call has ended here.
 * So only the last call on a key deletes it. A key that has become the first stays: a retry may
 * have won with it, and deleting it would let a second caller win.
 */
export class KeyClaims {
  readonly #client: LocalClient;
  readonly #byKey = new Map<string, Sharers>();

  constructor(client: LocalClient) {
    this.#client = client;
  }

  /**
   * Runs a call that uses a key. If the key is to be deleted, that happens before this settles.
   * @param work calls `leave` with the key's create revision to give up its place in the queue
   */
  async use<Result>(
    claim: Claim,
    work: (leave: (createRevision: MainRevision) => void) => Promise<Result>,
  ): Promise<Result> {
    const name = bytesToLatin1(claim.key);
    const sharers = this.#byKey.getOrInsertComputed(name, () => ({ ...NOBODY }));
    sharers.count++;
    sharers.deleting?.abort(apiError("canceled"));
    try {
      return await work((createRevision) => {
        if (createRevision < (sharers.leaving?.createRevision ?? 0)) return;
        sharers.leaving = { ...claim, createRevision };
      });
    } finally {
      if (--sharers.count === 0) await this.#deleteIfLeft(sharers);
      const isUnused = sharers.count === 0 && sharers.deleting === undefined;
      if (isUnused && this.#byKey.get(name) === sharers) this.#byKey.delete(name);
    }
  }

  /** A failure is ignored: the key is deleted with its lease anyway. */
  async #deleteIfLeft(sharers: Sharers): Promise<void> {
    const { leaving } = sharers;
    if (leaving === undefined) return;
    const deleting = new AbortController();
    sharers.deleting = deleting;
    // Not the caller's signal: it is usually aborted, which would drop the request.
    // While this member is cut off, the caller may wait with the same key at another.
    const caller = { ...leaving.caller, signal: deleting.signal, isResendUnsafe: true };
    try {
      await this.#client.txn(caller, removalOf(leaving));
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
    } finally {
      if (sharers.deleting === deleting) sharers.deleting = undefined;
    }
  }
}

const NOBODY: Sharers = { count: 0, leaving: undefined, deleting: undefined };

/** Deletes the key, unless it was recreated or a retry may have won with it. */
function removalOf(leaving: Leaving): etcdserverpb.TxnRequest {
  const { queue, key, createRevision, isRetryPossible } = leaving;
  const compare = [wasCreatedAt(key, createRevision)];
  const removal = { compare, success: [deletion(key)], failure: [] };
  if (!isRetryPossible) return removal;
  return {
    compare: [queue.hasNoneBefore(createRevision)],
    success: [],
    failure: [{ request: { $case: "requestTxn", value: removal } }],
  };
}
