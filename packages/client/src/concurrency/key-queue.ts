import { apiErrorText, mvccpb } from "@kvorum/api";
import { type Clock, lastingCopy, type Timer } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { ClientError, canceledError } from "../client-error.ts";
import type { CallOptions } from "../client-options.ts";
import { type Bytes, type GetOptions, toBytes } from "../kv/ops.ts";
import { limits } from "../limits.ts";
import type { ResponseHeader } from "../responses.ts";
import { withHedging } from "../retry/hedged.ts";
import { retryOnOverload } from "../retry/retry-on-overload.ts";
import { listenForAbort, stopListening } from "../transport/listen-for-abort.ts";
import type { RecipeClient } from "./session.ts";

const { DELETE } = mvccpb.Event_EventType;

export interface Place {
  readonly key: Buffer;
  readonly createRevision: number;
}

/**
 * The queue of a lock or an election. Each waiter has a key: `name/` plus its lease id in hex. Keys
 * are ordered by create revision, and the first holds the lock or leads. The rules are those of
 * etcd's package concurrency, so that all clients can share one queue.
 */
export class KeyQueue {
  /** What all keys of the queue begin with. */
  readonly prefix: Buffer;
  readonly #client: RecipeClient;
  readonly #clock: Clock;

  constructor(client: RecipeClient, name: Bytes, clock: Clock = nodeClock) {
    this.#clock = clock;
    this.#client = client;
    this.prefix = lastingCopy(toBytes(name), Buffer.from("/"));
  }

  /** The key of the waiter that holds this lease. */
  keyOf(lease: bigint): Buffer {
    return lastingCopy(this.prefix, Buffer.from(lease.toString(16)));
  }

  /** Resolves when every key that came before this revision is gone. @throws ClientError */
  async waitUntilFirst(createRevision: number, signal: AbortSignal): Promise<void> {
    const maxCreateRevision = createRevision - 1;
    const last = { ...LAST, maxCreateRevision, keysOnly: true, ...withoutDeadline(signal) };
    for (;;) {
      const { header, kvs } = await retryOnOverload(() => this.#client.kv.get(this.prefix, last));
      if (kvs.length === 0) return;
      await this.#waitForDeletion(kvs[0]!, header.revision + 1, signal);
    }
  }

  /**
   * Checks that the key still exists after the wait: its lease may have expired, or somebody may
   * have deleted it.
   * @throws ClientError "UNKNOWN" with "mutex: session is expired" if not
   */
  async requireKey(
    key: Buffer,
    createRevision: number,
    signal: AbortSignal,
  ): Promise<ResponseHeader> {
    const { header, kvs } = await retryOnOverload(() =>
      this.#client.kv.get(key, withoutDeadline(signal)),
    );
    if (kvs[0]?.createRevision === createRevision) return header;
    throw new ClientError("UNKNOWN", apiErrorText("sessionExpired"));
  }

  /**
   * Follows a key that has won, until the signal fires. Never resolves.
   * @param revision one at which the key existed
   * @throws ClientError as `requireKey` when the key is gone, or if it can no longer be read
   */
  async follow(own: Place, revision: number, signal: AbortSignal): Promise<never> {
    for (let seen = revision; ;) {
      await this.#waitForDeletion(own, seen + 1, signal);
      seen = (await this.requireKey(own.key, own.createRevision, signal)).revision;
    }
  }

  /** Resolves when the key is deleted, or when only a new read can tell whether it was. */
  async #waitForDeletion(waiter: Place, startRevision: number, signal: AbortSignal): Promise<void> {
    const watcher = this.#client.watch(waiter.key, { startRevision, without: ["put"] });
    const checks = this.#checkMeanwhile(waiter, signal, () => watcher.cancel());
    try {
      for await (const { events } of abortable(watcher, signal)) {
        if (events.some(({ type }) => type === DELETE)) return;
      }
    } catch (error) {
      if (!needsNewRead(error)) throw error;
    } finally {
      checks.clear();
    }
  }

  /**
   * Polls the watched key. A member that gets heartbeats but no entries keeps a watch open without
   * events. The waiter would then block everyone behind it, since its lease is renewed elsewhere.
   * @param onDoubt called if the key is gone or could not be read; reading the queue again tells
   * which
   */
  #checkMeanwhile({ key, createRevision }: Place, signal: AbortSignal, onDoubt: () => void): Timer {
    let isReading = false;
    return this.#clock.every(limits.queueCheckMs, () => {
      if (isReading) return;
      isReading = true;
      this.#client.kv.get(key, { keysOnly: true, ...withoutDeadline(signal) }).then(({ kvs }) => {
        isReading = false;
        if (kvs[0]?.createRevision !== createRevision) onDoubt();
      }, onDoubt);
    });
  }
}

/** Options to read the head of a queue: the lock's holder, or the leader. */
export const FIRST = { prefix: true, limit: 1, sortBy: "create", order: "ascend" } as const;
const LAST = { ...FIRST, order: "descend" } as const satisfies GetOptions;

/**
 * What a watcher yields until the signal ends it.
 * @throws ClientError "CANCELLED" then
 */
export async function* abortable<Item>(
  watcher: AsyncIterable<Item> & { cancel(): void },
  signal: AbortSignal | undefined,
): AsyncGenerator<Item, void, undefined> {
  const cancel = () => watcher.cancel();
  listenForAbort(signal, cancel);
  try {
    if (signal?.aborted) cancel();
    yield* watcher;
  } finally {
    stopListening(signal, cancel);
  }
  if (signal?.aborted) throw canceledError(signal.reason);
}

/**
 * Whether a new read should follow this failure of a watch. After a compaction the missed events are
 * gone. A watch that lost its permission may only lack a login, as after `auth enable`: the read logs
 * in, or is refused too.
 */
export function needsNewRead(error: unknown): boolean {
  if (!(error instanceof ClientError)) return false;
  const isDenied = error.watchResponse !== undefined && error.refusal === "permissionDenied";
  return error.compactRevision !== undefined || isDenied;
}

/** Waits for a connection and a leader until the signal fires, as it does when a lease is lost. */
export function withoutDeadline(signal: AbortSignal | undefined): CallOptions {
  return withHedging({ signal, timeoutMs: Number.POSITIVE_INFINITY });
}
