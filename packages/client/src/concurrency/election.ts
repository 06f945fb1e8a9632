import { apiErrorText, mvccpb } from "@kvorum/api";
import { asClientError, ClientError } from "../client-error.ts";
import type { CallOptions } from "../client-options.ts";
import type { Bytes } from "../kv/ops.ts";
import { type Comparison, op } from "../kv/txn.ts";
import { owned } from "../owned.ts";
import type { KeyValue, ResponseHeader } from "../responses.ts";
import { withPatience } from "../retry/retries.ts";
import { retryOnOverload } from "../retry/retry-on-overload.ts";
import {
  abortable,
  FIRST,
  KeyQueue,
  needsNewRead,
  type Place,
  withoutDeadline,
} from "./key-queue.ts";
import { type RecipeClient, Session, type SessionOptions } from "./session.ts";

const { DELETE } = mvccpb.Event_EventType;

/** What a leader proclaims: the value of its key. */
export interface Proclamation {
  readonly header: ResponseHeader;
  readonly kv: KeyValue;
}

/**
 * A named election. Candidates form a queue, and the first in the queue leads. The queue includes
 * candidates from `etcdctl elect` and the v3electionpb.Election service. The counterpart of
 * concurrency.Election. Calls fail with ClientError.
 */
export class Election {
  readonly #client: RecipeClient;
  readonly #queue: KeyQueue;

  /** @internal */
  constructor(client: RecipeClient, name: Bytes) {
    this.#client = client;
    this.#queue = new KeyQueue(client, name);
  }

  /**
   * Stands for election and resolves once this candidate leads.
   * @param value what it proclaims
   * @throws ClientError "CANCELLED" when the signal ends the wait. Its key is removed, unless
   *   the cluster does not respond for a whole TTL; it then expires.
   */
  campaign(value: Bytes, options: SessionOptions = {}): Promise<Leadership> {
    const proclaimed = owned(value);
    return Session.use(this.#client, options, async (session, signal) => {
      const { lease } = session;
      const key = this.#queue.keyOf(lease);
      // The lease is new, so the key can't be there yet.
      const join = () => this.#client.kv.put(key, proclaimed, { lease, ...withPatience(signal) });
      const { header } = await retryOnOverload(join);
      await this.#queue.waitUntilFirst(header.revision, signal);
      const own = { key, createRevision: header.revision };
      const { revision } = await this.#queue.requireKey(key, header.revision, signal);
      session.dependOn((held) => this.#queue.follow(own, revision, held));
      return new Leadership(this.#client, session, own);
    });
  }

  /** Who leads now; undefined when nobody does. */
  async leader(options: CallOptions = {}): Promise<Proclamation | undefined> {
    const { header, kvs } = await this.#client.kv.get(this.#queue.prefix, { ...FIRST, ...options });
    return kvs[0] === undefined ? undefined : { header, kv: kvs[0] };
  }

  /**
   * Yields the current leader's proclamation, then each new one, and continues with the next leader
   * when this one is gone. Ends when the signal aborts or the loop exits. A leader that came and
   * went between two reads may be skipped; the newest never is.
   *
   *     read the first candidate --none--> watch the queue for a put
   *        ^            |                            |
   *        |            v                            v
   *        |         yield it <----------------------+
   *        |            |
   *        +--deleted-- watch its key, yield each put
   */
  observe(
    options: { readonly signal?: AbortSignal | undefined } = {},
  ): AsyncGenerator<Proclamation, void, undefined> {
    return this.#observeAll(options.signal);
  }

  async *#observeAll(signal: AbortSignal | undefined) {
    // The client's time limits hold only for the first read.
    for (let read = withPatience(signal); ; read = withoutDeadline(signal)) {
      try {
        yield* this.#observeOne(read);
      } catch (error) {
        if (signal?.aborted) return;
        if (!needsNewRead(error)) throw asClientError(error);
      }
    }
  }

  /** The proclamations of one leader. */
  async *#observeOne(read: CallOptions): AsyncGenerator<Proclamation> {
    const { signal } = read;
    const first = () => this.#client.kv.get(this.#queue.prefix, { ...FIRST, ...read });
    const { header, kvs } = await retryOnOverload(first);
    const leader = kvs[0] ?? (await this.#nextPut(header.revision, signal));
    const seen = Math.max(header.revision, leader.modRevision);
    const key = owned(leader.key);
    yield { header: { ...header, revision: seen }, kv: leader };
    const watcher = this.#client.watch(key, { startRevision: seen + 1 });
    for await (const response of abortable(watcher, signal)) {
      for (const { type, kv } of response.events) {
        if (type === DELETE) return;
        yield { header: response.header, kv: kv! };
      }
    }
  }

  /** The first key that is put into an empty queue. */
  async #nextPut(afterRevision: number, signal: AbortSignal | undefined): Promise<KeyValue> {
    const options = { prefix: true, startRevision: afterRevision + 1 } as const;
    const watcher = this.#client.watch(this.#queue.prefix, { ...options, without: ["delete"] });
    for await (const { events } of abortable(watcher, signal)) {
      if (events[0]?.kv !== undefined) return events[0].kv;
    }
    // A watcher that is not cancelled never ends without an error.
    throw new ClientError("INTERNAL", "the watch of an election has ended");
  }
}

/**
 * An election that this client has won. The leader's key is attached to its own lease, which is
 * kept alive; losing the lease or the key ends the leadership.
 */
export class Leadership {
  readonly key: Buffer;
  /** The revision that created the key. It grows from leader to leader. */
  readonly createRevision: number;
  readonly #client: RecipeClient;
  readonly #session: Session;
  /** Unlike `key`, it is out of the caller's reach. */
  readonly #own: Place;

  /** @internal */
  constructor(client: RecipeClient, session: Session, own: Place) {
    this.#client = client;
    this.#session = session;
    this.#own = own;
    this.key = owned(own.key);
    this.createRevision = own.createRevision;
  }

  /** The id of the lease that the key is attached to. */
  get lease(): bigint {
    return this.#session.lease;
  }

  /** True until the leader resigns or is known to have lost the leadership. */
  get isLeader(): boolean {
    return this.#session.isAlive;
  }

  /** See `Lock.lost`. */
  get lost(): AbortSignal {
    return this.#session.lost;
  }

  /** A transaction condition that is true if this candidate still leads when the transaction runs. */
  get owner(): Comparison {
    return this.#session.ownerOf(this.#own);
  }

  /**
   * Proclaims another value, without a new election.
   * @throws ClientError "UNKNOWN" with "election: not leader" when the key is gone or was made anew
   */
  async proclaim(value: Bytes, options: CallOptions = {}): Promise<void> {
    const { lease } = this.#session;
    const txn = { compare: [this.owner], success: [op.put(this.#own.key, value, { lease })] };
    const { succeeded } = await this.#client.kv.txn(txn, options);
    if (!succeeded) throw new ClientError("UNKNOWN", apiErrorText("electionNotLeader"));
  }

  /** Hands the leadership to the next candidate. Fails in the same way as Lock.unlock. */
  resign(): Promise<void> {
    return this.#session.end();
  }

  /** As `resign`, but a failure goes to the client's `onWarning`, and is not thrown. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.#session.dispose();
  }
}
