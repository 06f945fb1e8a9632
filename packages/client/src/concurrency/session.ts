import { checkOptions, nodeClock, type OptionKinds } from "@kvorum/base/node";
import { asClientError, type ClientError } from "../client-error.js";
import type { Kv } from "../kv/kv.js";
import type { Bytes } from "../kv/ops.js";
import { type Lease, leaseNotFound } from "../lease/lease.js";
import type { LeaseKeepAlive } from "../lease/lease-keep-alive.js";
import { limits } from "../limits.js";
import { withHedging } from "../retry/hedged.js";
import { isTransientRefusal } from "../retry/retries.js";
import { retryOnOverload } from "../retry/retry-on-overload.js";
import { listenForAbort, stopListening } from "../transport/listen-for-abort.js";
import { unlessAborted } from "../transport/unless-aborted.js";
import type { WatchOptions } from "../watch/watch.js";
import type { Watcher } from "../watch/watcher.js";

export interface SessionOptions {
  /** How many seconds the lock's or candidate's key outlives a client that is gone. Default: 60. */
  readonly ttlSeconds?: number | undefined;
  /** Aborts the wait. Has no effect once the lock or leadership has been acquired. */
  readonly signal?: AbortSignal | undefined;
}

const SESSION_KINDS: OptionKinds<SessionOptions> = { ttlSeconds: "other", signal: "other" };

/** The parts of a client that locks and elections are made of. */
export interface RecipeClient {
  readonly kv: Kv;
  readonly lease: Lease;
  watch(key: Bytes, options?: WatchOptions): Watcher;
}

/** A lease that is kept alive for one lock or candidate. The counterpart of concurrency.Session. */
export class Session {
  readonly lease: bigint;
  /** Aborted, with a ClientError as the reason, when the lease is lost; not by `end`. */
  readonly lost: AbortSignal;
  readonly #client: RecipeClient;
  readonly #keepAlive: LeaseKeepAlive;
  readonly #ttlMs: number;
  #isEnded = false;

  private constructor(
    client: RecipeClient,
    granted: { readonly ID: bigint; readonly TTL: number },
  ) {
    this.#client = client;
    this.lease = granted.ID;
    this.#ttlMs = granted.TTL * 1_000;
    const loss = new AbortController();
    this.lost = loss.signal;
    this.#keepAlive = client.lease.keepAlive(this.lease, { ttlSeconds: granted.TTL });
    void this.#keepAlive.ended.then((error) => {
      if (!this.#isEnded) loss.abort(error ?? leaseNotFound());
    });
  }

  /**
   * Opens a session and runs `use` with it. If `use` fails, the session is ended first, which
   * deletes its keys.
   * @param use gets a signal that fires when the lease is lost or the caller aborts
   */
  static async use<Result>(
    client: RecipeClient,
    options: SessionOptions,
    use: (session: Session, signal: AbortSignal) => Promise<Result>,
  ): Promise<Result> {
    checkOptions("a lock or campaign", options, SESSION_KINDS);
    const { ttlSeconds, signal: given } = options;
    const ttl = ttlSeconds ?? limits.sessionTtlSeconds;
    const granted = await retryOnOverload(() => client.lease.grant(ttl, { signal: given }));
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

  /** Whether the lease is neither ended nor known to be lost. */
  get isAlive(): boolean {
    return !this.#isEnded && !this.lost.aborted;
  }

  /** Ends the session, in the background if that takes long. If it fails, the lease expires. */
  async abandon(): Promise<void> {
    const bounds = { signal: undefined, deadlineMs: nodeClock.nowMs() + limits.dialTimeoutMs };
    await unlessAborted(this.end(), bounds, nodeClock).catch(() => undefined);
  }

  /**
   * Revokes the lease, which deletes its keys. Succeeds if the lease is already gone. Without a
   * leader it retries for up to the TTL. After a failure it may be called again; otherwise the
   * lease expires within its TTL.
   */
  async end(): Promise<void> {
    this.#isEnded = true;
    this.#keepAlive.stop();
    const endMs = nodeClock.nowMs() + this.#ttlMs;
    let refusal: ClientError | undefined;
    for (let broken = 0; ; ) {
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
          await new Promise<void>((resolve) => nodeClock.after(limits.retryWaitMsMax, resolve));
          continue;
        }
        // Unlike other writes, a revoke is idempotent.
        if (failure.code !== "UNAVAILABLE" || ++broken >= limits.revokeTriesMax) throw error;
      }
    }
  }
}
