import { ApiError, apiError, type etcdserverpb } from "@kvorum/api";
import { bytesToLatin1, type MainRevision } from "@kvorum/base";
import { deletion, wasCreatedAt } from "./key-queue.js";
import type { Caller, LocalClient } from "./local-client.js";

/** A call's decision about its key, which it identifies by the create revision. */
export interface Place {
  /** The key must stay, whatever other calls decide. */
  keep(createRevision: MainRevision): void;
  /**
   * The key is to be deleted, unless another call keeps it or it has been recreated.
   * @param conditions must also hold for the deletion
   */
  leave(createRevision: MainRevision, conditions?: readonly etcdserverpb.Compare[]): void;
}

interface Leaving {
  readonly caller: Caller;
  readonly createRevision: MainRevision;
  readonly conditions: readonly etcdserverpb.Compare[];
}

/** The calls on this member that use one key. */
interface Sharers {
  count: number;
  /** The newest create revision that is kept; 0: none. */
  kept: MainRevision;
  leaving: Leaving | undefined;
  /** Withdraws the deletion, if it has not been proposed yet. */
  deleting: AbortController | undefined;
}

/**
 * Deletes the keys of callers that gave up waiting for a lock or for leadership. A caller that
 * retries with the same lease takes over its old key, often before the first call has ended here.
 * Deleting the key then would let a second caller win, so only the last call on a key deletes it.
 */
export class KeyClaims {
  readonly #client: LocalClient;
  readonly #byKey = new Map<string, Sharers>();

  constructor(client: LocalClient) {
    this.#client = client;
  }

  /** Runs a call that uses `key`. If the key is to be deleted, that happens before this settles. */
  async use<Result>(
    key: Buffer,
    caller: Caller,
    work: (place: Place) => Promise<Result>,
  ): Promise<Result> {
    const name = bytesToLatin1(key);
    const sharers = this.#byKey.get(name) ?? { ...NOBODY };
    this.#byKey.set(name, sharers);
    sharers.count++;
    sharers.deleting?.abort(apiError("canceled"));
    try {
      return await work({
        keep(createRevision) {
          sharers.kept = Math.max(createRevision, sharers.kept);
        },
        leave(createRevision, conditions = []) {
          if (createRevision < (sharers.leaving?.createRevision ?? 0)) return;
          sharers.leaving = { caller, createRevision, conditions };
        },
      });
    } finally {
      if (--sharers.count === 0) await this.#deleteIfLeft(key, sharers);
      const isUnused = sharers.count === 0 && sharers.deleting === undefined;
      if (isUnused && this.#byKey.get(name) === sharers) this.#byKey.delete(name);
    }
  }

  /** A failure is ignored: the key is deleted with its lease anyway. */
  async #deleteIfLeft(key: Buffer, sharers: Sharers): Promise<void> {
    const { leaving, kept } = sharers;
    if (leaving === undefined || leaving.createRevision <= kept) return;
    const deleting = new AbortController();
    sharers.deleting = deleting;
    // Not the caller's signal: it is usually aborted, which would drop the request.
    // While this member is cut off, the caller may win with the same key at another.
    const caller = { ...leaving.caller, signal: deleting.signal, isResendUnsafe: true };
    try {
      await this.#client.txn(caller, {
        compare: [wasCreatedAt(key, leaving.createRevision), ...leaving.conditions],
        success: [deletion(key)],
        failure: [],
      });
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
    } finally {
      if (sharers.deleting === deleting) sharers.deleting = undefined;
    }
  }
}

const NOBODY: Sharers = { count: 0, kept: 0, leaving: undefined, deleting: undefined };
