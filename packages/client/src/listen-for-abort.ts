import { setMaxListeners } from "node:events";

/**
 * Has `listener` called when the signal is aborted; whoever asks removes it when its call is over.
 * One signal may bound any number of calls, so Node's warning of a leak at the eleventh is taken
 * off it, as Node's `fetch` does.
 */
export function listenForAbort(signal: AbortSignal | undefined, listener: () => void): void {
  if (signal === undefined) return;
  // The signals of polyfills and of other realms are none that Node counts for.
  if (signal instanceof EventTarget) setMaxListeners(0, signal);
  signal.addEventListener("abort", listener, { once: true });
}
