import type { Socket } from "node:net";
import type { Clock } from "../clock.js";
import { startLivenessTimer } from "../scheduling/liveness-timer.js";

export interface DialLimits {
  readonly clock: Clock;
  /** Makes the socket's error from what timed out, in Go's words. */
  readonly errorOf: (what: string) => Error;
  /** For the name's lookup and the TCP connection. */
  readonly connectMs: number;
  /** For the TLS handshake, from the connection on. */
  readonly handshakeMs: number;
}

/**
 * Destroys a new socket that doesn't connect or finish its TLS handshake in time. Node has no
 * deadline for either, and a load balancer accepts connections also while nobody is behind it.
 */
export function limitDial(socket: Socket, limits: DialLimits): void {
  const { clock, errorOf, connectMs, handshakeMs } = limits;
  const expire = (delayMs: number, what: string) =>
    startLivenessTimer(clock, delayMs, () => socket.destroy(errorOf(what)));
  let timer = expire(connectMs, "i/o timeout");
  socket.once("connect", () => {
    timer.clear();
    if ("encrypted" in socket) timer = expire(handshakeMs, "TLS handshake timeout");
  });
  socket.once("secureConnect", () => timer.clear());
  socket.once("close", () => timer.clear());
}
