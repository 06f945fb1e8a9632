import dns from "node:dns";
import type { LookupFunction, Socket } from "node:net";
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

type Callback = Parameters<LookupFunction>[2];

/** Callbacks waiting for each lookup in flight. Process-wide, like the resolver threads. */
const pending = new Map<string, Callback[]>();

/**
 * Node's `lookup`, except that concurrent identical lookups share one result, as in Go. Node
 * resolves two names at a time, and abandoning a dial does not cancel its lookup. With a resolver
 * that is slow to fail, the lookups for one absent member would otherwise delay all others.
 */
export const sharedLookup: LookupFunction = (host, options, callback) => {
  const question = JSON.stringify([host, options]);
  const waiting = pending.get(question);
  if (waiting !== undefined) {
    waiting.push(callback);
    return;
  }
  const all = [callback];
  dns.lookup(host, options, (error, address, family) => {
    pending.delete(question);
    for (const each of all) each(error, address, family);
  });
  pending.set(question, all);
};
