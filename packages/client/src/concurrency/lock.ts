import type { Bytes } from "../kv/ops.ts";
import { type Comparison, compare, op } from "../kv/txn.ts";
import { owned } from "../owned.ts";
import type { ResponseHeader } from "../responses.ts";
import { withPatience } from "../retry/retries.ts";
import { retryOnOverload } from "../retry/retry-on-overload.ts";
import { FIRST, KeyQueue, type Place } from "./key-queue.ts";
import { type RecipeClient, Session, type SessionOptions } from "./session.ts";

type Acquisition = Pick<Lock, "key" | "createRevision" | "header">;

/**
 * A lock that this client has acquired. It is held as long as its key exists. The key is attached
 * to its own lease, which is kept alive. The counterpart of concurrency.Mutex.
 *
 * A client that was cut off may learn of the loss only after the next holder has the lock. If a
 * write must happen only under the lock, give the lock as its `fence`.
 */
export class Lock {
  readonly key: Buffer;
  /** The revision that created the key. It grows from holder to holder. */
  readonly createRevision: number;
  /** The header of the response with which the lock was acquired. */
  readonly header: ResponseHeader;
  readonly #session: Session;
  /** Unlike `key`, it is out of the caller's reach. */
  readonly #own: Place;

  /** @internal */
  constructor(session: Session, { key, createRevision, header }: Acquisition) {
    this.#own = { key, createRevision };
    this.key = owned(key);
    this.createRevision = createRevision;
    this.header = header;
    this.#session = session;
  }

  /** The id of the lease that the key is attached to. */
  get lease(): bigint {
    return this.#session.lease;
  }

  /** True until the lock is released or is known to be lost. */
  get isHeld(): boolean {
    return this.#session.isAlive;
  }

  /**
   * Aborted when the lease expires, is revoked or can no longer be kept alive, and when the key is
   * deleted or can no longer be read. The reason is a ClientError. Not aborted by `unlock`.
   */
  get lost(): AbortSignal {
    return this.#session.lost;
  }

  /** A transaction condition that is true if the lock is still held when the transaction runs. */
  get owner(): Comparison {
    return this.#session.ownerOf(this.#own);
  }

  /**
   * Releases the lock. If it was already lost, there is nothing left to do.
   * @throws ClientError if no server could be told, which may take the whole TTL. The lock is then
   *   freed when its lease expires; until then you can call `unlock` again.
   */
  unlock(): Promise<void> {
    return this.#session.end();
  }

  /** As `unlock`, but a failure goes to the client's `onWarning`, and is not thrown. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.#session.dispose();
  }
}

/** See Client.lock. */
export function lock(client: RecipeClient, name: Bytes, options: SessionOptions): Promise<Lock> {
  const queue = new KeyQueue(client, name);
  return Session.use(client, options, async (session, signal) => {
    const key = queue.keyOf(session.lease);
    // The lease is new, so the key can't be there yet.
    const success = [putIn(session, key), op.get(queue.prefix, FIRST)] as const;
    const joined = await retryOnOverload(() => client.kv.txn({ success }, withPatience(signal)));
    const createRevision = joined.header.revision;
    if (joined.results[1]?.kvs[0]?.createRevision === createRevision) {
      return acquired(session, queue, { key, createRevision, header: joined.header });
    }
    await queue.waitUntilFirst(createRevision, signal);
    const header = await queue.requireKey(key, createRevision, signal);
    return acquired(session, queue, { key, createRevision, header });
  });
}

/** See Client.tryLock. */
export async function tryLock(
  client: RecipeClient,
  name: Bytes,
  options: SessionOptions,
): Promise<Lock | undefined> {
  const queue = new KeyQueue(client, name);
  return Session.use(client, { ...options, isImpatient: true }, async (session, signal) => {
    const key = queue.keyOf(session.lease);
    // Every key in the range must have create revision 0, which holds only for an empty queue.
    const isFree = compare.createRevision(queue.prefix, "=", 0, { prefix: true });
    const success = [putIn(session, key)];
    const { header, succeeded } = await retryOnOverload(() =>
      client.kv.txn({ compare: [isFree], success }, { signal }),
    );
    if (succeeded)
      return acquired(session, queue, { key, createRevision: header.revision, header });
    await session.abandon();
    return undefined;
  });
}

function acquired(session: Session, queue: KeyQueue, own: Acquisition): Lock {
  const { revision } = own.header;
  session.dependOn((held) => queue.follow(own, revision, held));
  return new Lock(session, own);
}

function putIn({ lease }: Session, key: Buffer) {
  return op.put(key, "", { lease });
}
