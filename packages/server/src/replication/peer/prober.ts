import { type Clock, goDuration, hexId, type MemberId, messageOf, type Timer } from "@kvorum/base";
import type { Logger } from "../../shared/observe/logger.ts";
import { HISTORY_HEADER } from "./history-gate.ts";
import { type Dialer, KeptConnections } from "./http/dialer.ts";
import { callPeer } from "./http/http-call.ts";
import { headerOf } from "./http/peer-headers.ts";
import { type PeerRoute, routeHeaders } from "./http/peer-route.ts";
import { peerLimits } from "./limits.ts";
import { PeerError } from "./peer-error.ts";
import type { PeerCells } from "./peer-metrics.ts";

export interface ProberOptions extends Pick<PeerRoute, "local" | "history"> {
  readonly peerId: MemberId;
  readonly urls: readonly string[];
  readonly dialer: Dialer;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly cells: PeerCells;
  readonly signal: AbortSignal;
}

/** etcd probes over each of its two HTTP clients and names them in the log; here they are one. */
const ROUND_TRIPPERS = ["ROUND_TRIPPER_SNAPSHOT", "ROUND_TRIPPER_RAFT_MESSAGE"] as const;
/** Weight of the newest round trip in the smoothed time. Source: xiang90/probing */
const NEWEST_WEIGHT = 0.125;

/** Probes a peer periodically, exchanges histories with it, and logs when it doesn't respond. */
export class Prober {
  readonly #options: ProberOptions;
  readonly #probe: Timer;
  /** Reused, so that a probe measures a round trip and not a handshake. */
  readonly #kept = new KeptConnections();
  #report: Timer;
  #pinned = 0;
  #isProbing = false;
  /** The probe in flight may be too old for whoever has asked for another. */
  #isDue = false;
  #isHealthy = false;
  #failure: string | undefined;
  #roundTripMs = 0;
  #clockDriftMs = 0;

  constructor(options: ProberOptions) {
    this.#options = options;
    const { clock } = options;
    this.#probe = clock.every(peerLimits.probeMs, () => void this.#ask());
    // Soon, so that what is wrong from the start is said early.
    this.#report = clock.after(peerLimits.probeLogUnhealthyMs, () => this.#log());
  }

  askNow(): void {
    this.#isDue = this.#isProbing;
    void this.#ask();
  }

  stop(): void {
    this.#isDue = false;
    this.#probe.clear();
    this.#report.clear();
    this.#kept.close();
  }

  async #ask(): Promise<void> {
    const { urls, dialer, clock, signal, history, peerId } = this.#options;
    const url = urls[this.#pinned];
    if (url === undefined || this.#isProbing || signal.aborted) return;
    this.#isProbing = true;
    const startMs = clock.nowMs();
    let announced: string | undefined;
    try {
      const { status, headers, body } = await callPeer(
        { dialer, clock },
        {
          url,
          path: "/raft/probing",
          method: "GET",
          headers: routeHeaders(this.#options),
          signal,
          kept: this.#kept,
          body: undefined,
          timeoutMs: peerLimits.probeTimeoutMs,
          responseBytesMax: peerLimits.responseBytesMax,
        },
      );
      this.#take(readProbe(status, body, url), clock.nowMs() - startMs);
      announced = headerOf(headers, HISTORY_HEADER);
    } catch (error) {
      this.#failure = messageOf(error);
      this.#isHealthy = false;
      this.#pinned = (this.#pinned + 1) % urls.length;
    } finally {
      this.#isProbing = false;
    }
    if (signal.aborted) return;
    if (announced === undefined) history.missed(peerId);
    else history.heard(peerId, announced);
    if (this.#isDue) this.askNow();
  }

  #take(remoteWallMs: number, roundTripMs: number): void {
    const before = this.#roundTripMs === 0 ? roundTripMs : this.#roundTripMs;
    this.#roundTripMs = before * (1 - NEWEST_WEIGHT) + roundTripMs * NEWEST_WEIGHT;
    this.#clockDriftMs = this.#options.clock.wallMs() - remoteWallMs - this.#roundTripMs / 2;
    this.#isHealthy = true;
    this.#failure = undefined;
  }

  #log(): void {
    const { peerId, clock, logger, cells, signal } = this.#options;
    if (signal.aborted) return;
    for (const name of ROUND_TRIPPERS) {
      const fields = { "round-tripper-name": name, "remote-peer-id": hexId(peerId) };
      const rtt = goDuration(this.#roundTripMs);
      const error = this.#failure;
      if (!this.#isHealthy) {
        logger.warn("prober detected unhealthy status", { ...fields, rtt, error });
      }
      if (this.#clockDriftMs > peerLimits.clockDriftMs) {
        const drift = { "clock-drift": goDuration(this.#clockDriftMs) };
        logger.warn("prober found high clock drift", { ...fields, ...drift, rtt, error });
      }
      cells.roundTripSeconds.observe(this.#roundTripMs / 1000);
    }
    const { probeLogHealthyMs, probeLogUnhealthyMs } = peerLimits;
    const delayMs = this.#isHealthy ? probeLogHealthyMs : probeLogUnhealthyMs;
    this.#report = clock.after(delayMs, () => this.#log());
  }
}

/** @returns the far end's time, in milliseconds since the epoch */
function readProbe(status: number, body: Buffer, url: string): number {
  if (status !== 200) {
    throw new PeerError("REFUSED", `got unexpected HTTP status code ${status} from ${url}`, {
      status,
    });
  }
  try {
    const { OK, Now } = JSON.parse(body.toString("utf8")) as { OK?: boolean; Now?: string };
    const wallMs = Date.parse(Now ?? "");
    if (OK === true && !Number.isNaN(wallMs)) return wallMs;
  } catch {
    // Told below.
  }
  throw new PeerError("MALFORMED", `no answer to a probe from ${url}`);
}
