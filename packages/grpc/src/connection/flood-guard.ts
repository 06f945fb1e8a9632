import { ErrorCode, Http2Error } from "../http2/http2-error.ts";
import type { TransportLimits } from "../limits.ts";

/** Refills at a steady rate, up to a burst size. */
class TokenBucket {
  readonly #burst: number;
  readonly #perMs: number;
  #tokens: number;
  #lastMs: number;

  constructor(burst: number, perSecond: number, nowMs: number) {
    this.#burst = burst;
    this.#perMs = perSecond / 1000;
    this.#tokens = burst;
    this.#lastMs = nowMs;
  }

  take(nowMs: number): boolean {
    this.#tokens = Math.min(this.#burst, this.#tokens + (nowMs - this.#lastMs) * this.#perMs);
    this.#lastMs = nowMs;
    if (this.#tokens < 1) return false;
    this.#tokens--;
    return true;
  }

  /** How long it takes until a share of the burst is there again; at most 0 if it is. */
  msUntil(share: number, nowMs: number): number {
    return (share * this.#burst - this.#tokens) / this.#perMs - (nowMs - this.#lastMs);
  }
}

/** Below this share of its resets, a client gets its responses late. */
const RESETS_RESERVE = 0.1;

/**
 * Ends connections that keep the server busy with frames that cost their sender nothing. Pings have
 * their own rule (`Keepalive`), CONTINUATION its own limits (`HeaderAssembly`).
 */
export class FloodGuard {
  readonly #resets: TokenBucket;
  readonly #settings: TokenBucket;
  readonly #idleFrames: TokenBucket;

  constructor(limits: TransportLimits, nowMs: number) {
    this.#resets = new TokenBucket(limits.resetBurst, limits.resetsPerSecond, nowMs);
    this.#settings = new TokenBucket(limits.settingsBurst, limits.settingsPerSecond, nowMs);
    this.#idleFrames = new TokenBucket(limits.idleFrameBurst, limits.idleFramesPerSecond, nowMs);
  }

  /** A stream was reset by the client, or by this end because of what the client did. */
  onReset(nowMs: number): void {
    if (!this.#resets.take(nowMs)) throw floodError("too many resets");
  }

  /**
   * How long the connection's output should wait. That slows a client which waits for responses to
   * the allowed rate of resets, so only one that doesn't uses up the reserve.
   */
  delayMs(nowMs: number): number {
    return this.#resets.msUntil(RESETS_RESERVE, nowMs);
  }

  onSettings(nowMs: number): void {
    if (!this.#settings.take(nowMs)) throw floodError("too many settings");
  }

  /** Counts a frame that makes no progress. */
  onIdleFrame(nowMs: number): void {
    if (!this.#idleFrames.take(nowMs)) throw floodError("too many empty frames");
  }
}

function floodError(reason: string): Http2Error {
  return new Http2Error(ErrorCode.ENHANCE_YOUR_CALM, reason);
}
