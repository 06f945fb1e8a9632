import { type Clock, startLivenessTimer, type Timer } from "@kvorum/base";
import { ErrorCode, Http2Error } from "../http2/http2-error.ts";
import type { TransportLimits } from "../limits.ts";

export interface KeepaliveOptions {
  /** A client that pings more often than this is told to go away: --grpc-keepalive-min-time. */
  readonly minTimeMs: number;
  /** A connection silent for this long is pinged: --grpc-keepalive-interval. */
  readonly intervalMs: number;
  /**
   * ... and closed when it stays silent for this long after, with 0 never: --grpc-keepalive-timeout.
   */
  readonly timeoutMs: number;
}

interface KeepaliveHost {
  sendPing(): void;
  /** The far end is gone. */
  onSilence(): void;
}

/** Both directions of keepalive: what clients may do, and what the server does itself. */
export class Keepalive {
  readonly #options: KeepaliveOptions;
  readonly #limits: TransportLimits;
  readonly #clock: Clock;
  readonly #host: KeepaliveHost;
  #strikes = 0;
  /** When the last ping came, or could have come if it was held back until now. */
  #lastPingMs = Number.NEGATIVE_INFINITY;
  #timer: Timer | undefined;
  #probe: (PromiseWithResolvers<void> & { readonly timer: Timer }) | undefined;
  /** When bytes last came in; kept by the connection. */
  lastReadMs: number;

  constructor(
    options: KeepaliveOptions,
    limits: TransportLimits,
    clock: Clock,
    host: KeepaliveHost,
  ) {
    this.#options = options;
    this.#limits = limits;
    this.#clock = clock;
    this.#host = host;
    this.lastReadMs = clock.nowMs();
    this.#watch(options.intervalMs);
  }

  /**
   * Enforces grpc-go's ping policy. A ping is free after the server has sent HEADERS or DATA, since
   * clients measure bandwidth with it. Other pings must keep a minimum interval. Unlike in grpc-go,
   * pings that were delayed by a pause of this process may arrive together.
   * @throws Http2Error ENHANCE_YOUR_CALM "too_many_pings", the text that clients look for
   */
  onPing(
    nowMs: number,
    context: { readonly hasSent: boolean; readonly hasStreams: boolean },
  ): void {
    const distanceMs = context.hasStreams
      ? this.#options.minTimeMs
      : this.#limits.idlePingIntervalMs;
    const allowedMs = this.#lastPingMs + distanceMs;
    const isFirst = this.#lastPingMs === Number.NEGATIVE_INFINITY;
    this.#lastPingMs = isFirst
      ? nowMs
      : Math.min(nowMs, Math.max(allowedMs, nowMs - this.#limits.heldPingsMs));
    if (context.hasSent) {
      this.#strikes = 0;
      return;
    }
    if (allowedMs > nowMs) this.#strikes++;
    if (this.#strikes > this.#limits.pingStrikesMax) {
      throw new Http2Error(ErrorCode.ENHANCE_YOUR_CALM, "too_many_pings");
    }
  }

  /** See `Peer.probe`. */
  probe(): Promise<void> {
    const timeoutMs = Math.min(this.#options.timeoutMs, this.#limits.probeTimeoutMs);
    if (this.#probe !== undefined || timeoutMs === 0)
      return this.#probe?.promise ?? Promise.resolve();
    const sentMs = this.#clock.nowMs();
    this.#host.sendPing();
    const timer = startLivenessTimer(this.#clock, timeoutMs, () => {
      if (this.lastReadMs <= sentMs) this.#host.onSilence();
      this.endProbe();
    });
    this.#probe = { ...Promise.withResolvers(), timer };
    return this.#probe.promise;
  }

  endProbe(): void {
    this.#probe?.timer.clear();
    this.#probe?.resolve();
    this.#probe = undefined;
  }

  close(): void {
    this.endProbe();
    this.#timer?.clear();
  }

  #watch(delayMs: number): void {
    if (!(delayMs > 0)) return;
    this.#timer = this.#clock.after(delayMs, () => {
      const silentMs = this.#clock.nowMs() - this.lastReadMs;
      if (silentMs < this.#options.intervalMs) this.#watch(this.#options.intervalMs - silentMs);
      else this.#ping();
    });
  }

  #ping(): void {
    const { intervalMs, timeoutMs } = this.#options;
    const sentMs = this.#clock.nowMs();
    this.#host.sendPing();
    if (timeoutMs === 0) {
      this.#watch(intervalMs);
      return;
    }
    this.#timer = startLivenessTimer(this.#clock, timeoutMs, () => {
      if (this.lastReadMs >= sentMs) this.#watch(intervalMs);
      else this.#host.onSilence();
    });
  }
}
