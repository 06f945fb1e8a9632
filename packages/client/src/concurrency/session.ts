import { nodeClock } from "@kvorum/base/node";
import { asClientError, type ClientError, leaseNotFound } from "../client-error.ts";
import type { CallOptions } from "../client-options.ts";
import { refuseFence } from "../fence.ts";
import type { Kv } from "../kv/kv.ts";
import type { Bytes } from "../kv/ops.ts";
import { type Comparison, compare } from "../kv/txn.ts";
import type { Lease } from "../lease/lease.ts";
import type { LeaseKeepAlive } from "../lease/lease-keep-alive.ts";
import { limits } from "../limits.ts";
import { backOff } from "../retry/back-off.ts";
import { withHedging } from "../retry/hedged.ts";
import { isTransientRefusal, withPatience } from "../retry/retries.ts";
import { retryOnOverload } from "../retry/retry-on-overload.ts";
import { listenForAbort, stopListening } from "../transport/listen-for-abort.ts";
import { unlessAborted } from "../transport/unless-aborted.ts";
import type { WatchOptions } from "../watch/watch.ts";
import type { Watcher } from "../watch/watcher.ts";

export interface SessionOptions {
  /** How many seconds the lock's or candidate's key outlives a client that is gone. Default: 60. */
  readonly ttlSeconds?: number | undefined;
  /** Aborts the wait. Has no effect once the lock or leadership has been acquired. */
  readonly signal?: AbortSignal | undefined;
}

/** The parts of a client that locks and elections are made of. */
export interface RecipeClient {
  readonly kv: Kv;
  readonly lease: Lease;
  watch(key: Bytes, options?: WatchOptions): Watcher;
  /** @internal */
  warn(text: string): void;
}

/** A lease that is kept alive for one lock or candidate. The counterpart of concurrency.Session. */
export class Session {
  readonly lease: bigint;
  /** Aborted, with a ClientError as the reason, when the lease or key is lost; not by `end`. */
  readonly lost: AbortSignal;
  readonly #client: RecipeClient;
  readonly #keepAlive: LeaseKeepAlive;
  readonly #ttlMs: number;
  readonly #loss = new AbortController();
  /** Aborted when the session is ended or lost. */
  readonly #over = new AbortController();

  private constructor(
    client: RecipeClient,
    granted: { readonly ID: bigint; readonly TTL: number },
  ) {
    this.#client = client;
    this.lease = granted.ID;
    this.#ttlMs = granted.TTL * 1_000;
    this.lost = this.#loss.signal;
    this.#keepAlive = client.lease.keepAlive(this.lease, { ttlSeconds: granted.TTL });
    void this.#keepAlive.ended.then((error) => this.#lose(error ?? this.#keepAlive.loss));
  }

  /**
   * Opens a session and runs `use` with it. If `use` fails, the session is ended first, which
   * deletes its keys.
   * @param options isImpatient: don't wait for a server longer than any other request does
   * @param use gets a signal that fires when the lease is lost or the caller aborts
   */
  static async use<Result>(
    client: RecipeClient,
    options: SessionOptions & { readonly isImpatient?: boolean },
    use: (session: Session, signal: AbortSignal) => Promise<Result>,
  ): Promise<Result> {
    refuseFence(options);
    const { ttlSeconds, signal: given } = options;
    const ttl = ttlSeconds ?? limits.sessionTtlSeconds;
    const grant: CallOptions = options.isImpatient ? { signal: given } : withPatience(given);
    const granted = await retryOnOverload(() => client.lease.grant(ttl, grant));
    const session = new Session(client, granted);
    // AbortSignal.any would leak a reference per session into a long-lived signal.
    const waits = new AbortController();
    const signals = given ? [given, session.lost] : [session.lost];
    const endWaits = () => waits.abort(signals.find(({ aborted }) => aborted)?.reason);
    for (const signal of signals) listenForAbort(signal, endWaits);
    if (signals.some(({ aborted }) => aborted)) endWaits();
    try {
      return await use(session, waits.signal);
    } catch (error) {
      const why = session.lost.aborted ? session.lost.reason : error;
      await session.abandon();
      throw asClientError(why);
    } finally {
      for (const signal of signals) stopListening(signal, endWaits);
    }
  }

  /** A condition that holds while the key exists that the session has created at this revision. */
  ownerOf({ key, createRevision }: { key: Buffer; createRevision: number }): Comparison {
    return this.#client.kv.anchored(compare.createRevision(key, "=", createRevision));
  }

  /** Whether the lease is neither ended nor known to be lost. */
  get isAlive(): boolean {
    return !this.#over.signal.aborted;
  }

  /**
   * Makes the session count as lost once `follow` fails. Whoever deletes the key of a lock or a
   * leader lets the next waiter win, although the lease lives on.
   * @param follow gets a signal that fires when the session is over
   */
  dependOn(follow: (signal: AbortSignal) => Promise<never>): void {
    const { signal } = this.#over;
    const failed = async (error: unknown) => {
      if (this.isAlive) this.#lose((await this.#isLeaseGone()) ? leaseNotFound() : error);
    };
    if (signal.aborted) return;
    const timer = nodeClock.after(limits.ownKeyWatchDelayMs, () => follow(signal).catch(failed));
    signal.addEventListener("abort", () => timer.clear());
  }

  /** Ends the session, in the background if that takes long. If it fails, the lease expires. */
  async abandon(): Promise<void> {
    const bounds = { signal: undefined, deadlineMs: nodeClock.nowMs() + limits.dialTimeoutMs };
    await unlessAborted(this.end(), bounds, nodeClock).catch(() => undefined);
  }

  /**
   * Ends the session for `await using`. It only warns of a failure, since an error would wrap the
   * block's own error in a SuppressedError.
   */
  dispose(): Promise<void> {
    return this.end().catch((error: unknown) => {
      const what = "a lock or leadership could not be released, and lasts until its lease expires";
      this.#client.warn(`${what}: ${asClientError(error).message}`);
    });
  }

  /**
   * Revokes the lease, which deletes its keys. Succeeds if the lease is already gone. Without a
   * leader it retries for up to the TTL. After a failure it may be called again; otherwise the
   * lease expires within its TTL.
   */
  async end(): Promise<void> {
    this.#over.abort();
    this.#keepAlive.stop();
    const endMs = nodeClock.nowMs() + this.#ttlMs;
    let refusal: ClientError | undefined;
    for (let broken = 0; ;) {
      try {
        const options = withHedging({ timeoutMs: endMs - nodeClock.nowMs() });
        await this.#client.lease.revoke(this.lease, options);
        return;
      } catch (error) {
        const failure = asClientError(error);
        if (failure.code === "NOT_FOUND") return;
        if (nodeClock.nowMs() + limits.retryWaitMsMax >= endMs) throw refusal ?? error;
        if (isTransientRefusal(failure)) {
          refusal = failure;
          await backOff(limits.retryWaitMsMax);
          continue;
        }
        // Unlike other writes, a revoke is idempotent.
        if (failure.code !== "UNAVAILABLE" || ++broken >= limits.revokeTriesMax) throw error;
      }
    }
  }

  /** Only chooses the reason for a loss, so a failure counts as no. */
  #isLeaseGone(): Promise<boolean> {
    const options = { signal: this.#over.signal, timeoutMs: limits.dialTimeoutMs };
    return this.#client.lease.timeToLive(this.lease, options).then(
      ({ TTL }) => TTL < 0,
      () => false,
    );
  }

  #lose(reason: unknown): void {
    if (!this.isAlive) return;
    this.#over.abort();
    this.#keepAlive.stop();
    this.#loss.abort(asClientError(reason));
  }
}
