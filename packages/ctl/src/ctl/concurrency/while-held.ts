import { pause, type Timer } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import type { Client, Leadership, Lock } from "@kvorum/client";

/** The next holder may already be at work, so the time to clean up is short. Own figure. */
const GRACE_MS_MAX = 2_000;
/** As the client renews a lease. */
const RENEWALS_PER_TTL = 3;

/**
 * Runs `work` with a signal that fires when the lock or leadership is lost. If renewals get no
 * response, as in a partition, it fires `graceMs` before the lease can expire, so that the holder
 * has stopped when the next one begins.
 */
export async function whileHeld<Result>(
  client: Client,
  held: Lock | Leadership,
  work: (lost: AbortSignal) => Promise<Result>,
): Promise<Result> {
  const over = new AbortController();
  const lost = AbortSignal.any([held.lost, over.signal]);
  const giveUp = (reason: unknown) => over.abort(reason);
  renew(client, held.lease, { signal: lost, giveUp }).catch(giveUp);
  try {
    return await work(lost);
  } finally {
    over.abort();
  }
}

/**
 * The time that a holder has to stop. It is at most a sixth of the TTL, since the client asks a
 * second member for a renewal only after two thirds.
 */
export function graceMs(ttlSeconds: number): number {
  return Math.min(GRACE_MS_MAX, (ttlSeconds * 1_000) / 6);
}

/**
 * A lease is certain to last for its TTL only from when a renewal was sent, not from the response.
 */
async function renew(
  { lease }: Client,
  id: bigint,
  { signal, giveUp }: { readonly signal: AbortSignal; readonly giveUp: (reason: Error) => void },
): Promise<void> {
  let deadline: Timer | undefined;
  try {
    while (!signal.aborted) {
      const sentMs = nodeClock.nowMs();
      const { TTL } = await lease.keepAliveOnce(id, { signal });
      const msUntil = (afterSentMs: number) =>
        Math.max(0, sentMs + afterSentMs - nodeClock.nowMs());
      deadline?.clear();
      deadline = nodeClock.after(msUntil(TTL * 1_000 - graceMs(TTL)), () => {
        giveUp(new Error(`its lease of ${TTL}s was not renewed in time`));
      });
      await pause(nodeClock, msUntil((TTL * 1_000) / RENEWALS_PER_TTL), signal);
    }
  } finally {
    deadline?.clear();
  }
}
