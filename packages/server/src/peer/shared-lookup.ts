import dns from "node:dns";
import type { LookupFunction } from "node:net";

type Answer = Parameters<LookupFunction>[2];

/** Who waits for which question. Of the process, as are the threads that look names up. */
const pending = new Map<string, Answer[]>();

/**
 * Node's `lookup`, but whoever asks what is being asked already gets the same answer, as in Go. Node
 * looks up two names at a time, and a dial that is given up does not end its lookup. So those of one
 * absent member, where the name service is slow to say no, would stand before all others.
 */
export const sharedLookup: LookupFunction = (host, options, answer) => {
  const question = JSON.stringify([host, options]);
  const waiting = pending.get(question);
  if (waiting !== undefined) {
    waiting.push(answer);
    return;
  }
  const all = [answer];
  dns.lookup(host, options, (error, address, family) => {
    pending.delete(question);
    for (const each of all) each(error, address, family);
  });
  pending.set(question, all);
};
