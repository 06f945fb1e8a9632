import { nodeClock } from "@kvorum/base/node";
import type { Client, ClientError, GetResponse, Leadership, Lock } from "@kvorum/client";

/** As long as a call dials by default. */
const RELEASE_MS_MAX = 2_000;

/** A frozen member holds up the holder for this long; each further try gets twice the time. */
const FIRST_TRY_MS = 1_000;

/**
 * Reads the key of a lock or a leader, for display. Waits for the cluster while the key is held.
 * @throws ClientError, after releasing the key so that it does not block the next waiter
 */
export async function readHeld(
  client: Client,
  held: Lock | Leadership,
  interrupted: AbortSignal,
): Promise<GetResponse> {
  const signal = AbortSignal.any([interrupted, held.lost]);
  try {
    return await readPatiently(client, held.key, signal);
  } catch (error) {
    // If the release also fails, or takes too long, the key's lease expires.
    await new Promise<unknown>((resolve) => {
      const timer = nodeClock.after(RELEASE_MS_MAX, () => resolve(undefined));
      ("unlock" in held ? held.unlock() : held.resign())
        .then(resolve, resolve)
        .finally(() => timer.clear());
    });
    throw error;
  }
}

async function readPatiently(
  client: Client,
  key: Buffer,
  signal: AbortSignal,
): Promise<GetResponse> {
  for (let timeoutMs = FIRST_TRY_MS; ; timeoutMs *= 2) {
    try {
      return await client.kv.get(key, { signal, timeoutMs });
    } catch (error) {
      const { code } = error as ClientError;
      if (code !== "DEADLINE_EXCEEDED" && code !== "UNAVAILABLE") throw error;
    }
  }
}
