import type { Socket } from "node:net";
import type { Clock } from "@kvorum/base";
import { serverLimits } from "../../shared/limits.ts";

/**
 * Lets new connections in while existing ones keep the member busy. libuv accepts one connection
 * per event loop turn, and a turn that serves a thousand busy connections is slow, so a backlog of
 * a hundred would wait for seconds. Busy connections are therefore paused until the backlog is
 * accepted, or until new connections have had half of the time:
 *
 * ```
 *  accepted --> the turn was short ---------------------------------> nothing to do
 *          `--> it was long --> busy ones wait --> nobody came for 10 ms --> read again
 * ```
 */
export class AcceptTurns {
  readonly #clock: Clock;
  /** Those that are read; each has sent something. */
  readonly #read = new Set<Socket>();
  readonly #waiting = new Set<Socket>();
  #isPolling = false;
  #hasAccepted = false;
  /** The last poll, and the last one that found a new connection. */
  #polledMs = 0;
  #acceptedMs = 0;
  /** When the paused connections resume at the latest; undefined: none is paused. */
  #waitingUntilMs: number | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** `socket` may have to wait from now on, paused. */
  add(socket: Socket): void {
    this.#read.add(socket);
    socket.on("close", () => {
      this.#read.delete(socket);
      this.#waiting.delete(socket);
    });
  }

  /** A connection was accepted: there may be more. */
  accepted(): void {
    this.#hasAccepted = true;
    if (this.#isPolling) return;
    this.#isPolling = true;
    this.#polledMs = this.#clock.nowMs();
    this.#clock.soon(this.#poll);
  }

  /** Runs once per turn, from an accepted connection until a turn that accepts none. */
  readonly #poll = (): void => {
    const nowMs = this.#clock.nowMs();
    const turnMs = nowMs - this.#polledMs;
    this.#polledMs = nowMs;
    if (this.#hasAccepted) this.#acceptedMs = nowMs;
    const untilMs = this.#waitingUntilMs;
    if (untilMs === undefined) {
      if (turnMs >= serverLimits.slowTurnMs) {
        const { least, most } = serverLimits.acceptingMs;
        this.#waitingUntilMs = nowMs + Math.min(most, Math.max(least, turnMs));
        this.#holdAll();
      }
    } else if (nowMs - this.#acceptedMs >= serverLimits.newcomerMs || nowMs >= untilMs) {
      this.#waitingUntilMs = undefined;
      this.#readAll();
    } else this.#holdAll();
    this.#isPolling = this.#hasAccepted || this.#waitingUntilMs !== undefined;
    this.#hasAccepted = false;
    if (this.#isPolling) this.#clock.soon(this.#poll);
  };

  #holdAll(): void {
    for (const socket of this.#read) {
      socket.pause();
      this.#waiting.add(socket);
    }
    this.#read.clear();
  }

  #readAll(): void {
    for (const socket of this.#waiting) {
      socket.resume();
      this.#read.add(socket);
    }
    this.#waiting.clear();
  }
}
