import { nodeClock } from "@kvorum/base/node";
import { BenchError } from "../../bench-error.ts";
import type { Tally } from "../../load/tally.ts";
import type { ClientConnection } from "../../wire/connection.ts";
import { WatchCall, type WatchCallOptions } from "./watch-call.ts";

/** Without an event for so long, those that are missing count as lost. */
export const SILENCE_MS = 10_000;
/** Short, since a server's background work goes on untimed until the last event is noticed. */
const POLL_MS = 2;

/**
 * Opens a watch stream; resolves once all its watchers are created.
 * @throws BenchError "CHECK" with a fault before that
 */
export function openWatch(
  connection: ClientConnection,
  options: Omit<WatchCallOptions, "onReady">,
): Promise<void> {
  return new Promise((resolve, reject) => {
    const onFault = (fault: string): void => {
      options.onFault(fault);
      reject(new BenchError("CHECK", fault));
    };
    const call = new WatchCall({ ...options, onReady: resolve, onFault });
    connection.start(call);
    call.createRest(connection);
    connection.flush();
  });
}

/** Waits for the events that are still on their way; each that never comes is an error. */
export async function awaitEvents(tally: Tally, missing: () => number): Promise<void> {
  let left = missing();
  for (let silentMs = 0; left > 0 && silentMs < SILENCE_MS; silentMs += POLL_MS) {
    await new Promise<void>((resolve) => nodeClock.after(POLL_MS, resolve));
    if (missing() < left) silentMs = 0;
    left = missing();
  }
  for (; left > 0; left--) tally.error("an event is missing");
}
