import type { Client, GetResponse, Leadership, Lock } from "@kvorum/client";

/**
 * Reads the key of a lock or a leader, to show it. It waits for the cluster as long as the key is held.
 * @throws ClientError, after the key was given back, so that it does not keep the next one waiting
 */
export async function readHeld(
  client: Client,
  held: Lock | Leadership,
  interrupted: AbortSignal,
): Promise<GetResponse> {
  const signal = AbortSignal.any([interrupted, held.lost]);
  try {
    return await client.kv.get(held.key, { signal, timeoutMs: Number.POSITIVE_INFINITY });
  } catch (error) {
    // Where that fails, too, its lease runs out.
    if (!held.lost.aborted) await held[Symbol.asyncDispose]().catch(() => undefined);
    throw error;
  }
}
