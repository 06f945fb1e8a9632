import dns from "node:dns";
import type { LookupFunction } from "node:net";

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
