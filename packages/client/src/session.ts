import { checkOptions, nodeClock, type OptionKinds } from "@kvorum/base/node";
import { asClientError, type ClientError } from "./client-error.js";
import { despiteOverload } from "./despite-overload.js";
import { withHedging } from "./hedged.js";
import type { Kv } from "./kv.js";
import { type Lease, leaseNotFound } from "./lease.js";
import type { LeaseKeepAlive } from "./lease-keep-alive.js";
import { limits } from "./limits.js";
import { listenForAbort, stopListening } from "./listen-for-abort.js";
import type { Bytes } from "./ops.js";
import { isTurnedAway } from "./retries.js";
import { unlessGivenUp } from "./unless-given-up.js";
import type { WatchOptions } from "./watch.js";
import type { Watcher } from "./watcher.js";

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

/**
 * A lease of its own that is kept alive, with whatever hangs on it. The counterpart of
 * concurrency.Session.
 */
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
   * Opens a session and does with it what `use` does. If that fails the session is ended first, so
   * that its keys are gone.
   * @param use is given a signal that ends its waits, by the loss of the lease or the caller
   */
  static async use<Result>(
    client: RecipeClient,
    options: SessionOptions,
    use: (session: Session, signal: AbortSignal) => Promise<Result>,
  ): Promise<Result> {
    checkOptions("a lock or campaign", options, SESSION_KINDS);
    const { ttlSeconds, signal: given } = options;
    const ttl = ttlSeconds ?? limits.sessionTtlSeconds;
    const granted = await despiteOverload(() => client.lease.grant(ttl, { signal: given }));
    const session = new Session(client, granted);
    // AbortSignal.any would leave a trace of every session in a signal that lives long.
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

  /** Ends it, in the background if that takes long. Where that fails, the lease runs out. */
  async abandon(): Promise<void> {
    const bounds = { signal: undefined, deadlineMs: nodeClock.nowMs() + limits.dialTimeoutMs };
    await unlessGivenUp(this.end(), bounds, nodeClock).catch(() => undefined);
  }

  /**
   * Revokes the lease, and with it deletes its keys; of one that is gone already, nothing is left
   * to do. Without a leader it keeps trying for the TTL. Should it fail, it may be called again, and
   * the lease runs out within its TTL.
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
        if (isTurnedAway(failure)) {
          refusal = failure;
          await new Promise<void>((resolve) => nodeClock.after(limits.retryWaitMsMax, resolve));
          continue;
        }
        // Unlike other writes it does no harm twice.
        if (failure.code !== "UNAVAILABLE" || ++broken >= limits.revokeTriesMax) throw error;
      }
    }
  }
}
