import dns from "node:dns";
import type { LookupFunction, Socket } from "node:net";
import type { Clock } from "../clock.ts";
import { startLivenessTimer } from "../scheduling/liveness-timer.ts";
import { nodeClock } from "./clock.ts";
import { isPoolShared } from "./io/blocking-calls.ts";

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

/** The last answer to each question, kept only beside an embedded member. */
const known = new Map<string, Parameters<Callback>>();

/** A lookup that takes longer gets the last answer. Source: a quarter of a peer's time to connect. */
const STALE_AFTER_MS = 500;

/**
 * Node's `lookup`, except that concurrent identical lookups share one result, as in Go. Node
 * resolves two names at a time, and abandoning a dial does not cancel its lookup. With a resolver
 * that is slow to fail, the lookups for one absent member would otherwise delay all others.
 *
 * Lookups run only in Node's thread pool. If an embedded member's host keeps that busy, the member
 * reconnects to the addresses that it knows.
 */
export const sharedLookup: LookupFunction = (host, options, given) => {
  const question = JSON.stringify([host, options]);
  const last = isPoolShared() ? known.get(question) : undefined;
  const callback = last === undefined ? given : orAfterDelay(given, last);
  const waiting = pending.get(question);
  if (waiting !== undefined) {
    waiting.push(callback);
    return;
  }
  const all = [callback];
  dns.lookup(host, options, (error, address, family) => {
    pending.delete(question);
    if (error === null && isPoolShared()) known.set(question, [null, address, family]);
    else known.delete(question);
    for (const each of all) each(error, address, family);
  });
  pending.set(question, all);
};

/** Calls `callback` once: with the answer, or with `last` if that is late. */
function orAfterDelay(callback: Callback, last: Parameters<Callback>): Callback {
  let isAnswered = false;
  const answer: Callback = (...result) => {
    if (isAnswered) return;
    isAnswered = true;
    timer.clear();
    callback(...result);
  };
  const timer = nodeClock.after(STALE_AFTER_MS, () => answer(...last));
  return answer;
}
