import { warnOfMisuse } from "@kvorum/base/node";

/**
 * Each signal's listeners, which share one Node listener. Any number of calls may use one signal,
 * but Node walks its list on every add, and warns of a leak at the eleventh listener.
 */
const listenersOf = new WeakMap<AbortSignal, Listeners>();

interface Listeners {
  readonly all: Set<() => void>;
  readonly tell: () => void;
}

/** Calls `listener` when the signal is aborted; see `stopListening`. */
export function listenForAbort(signal: AbortSignal | undefined, listener: () => void): void {
  if (!signal) return;
  if (typeof signal.addEventListener !== "function") {
    warnOfMisuse("a `signal` that is no AbortSignal is ignored: give the controller's `signal`");
    return;
  }
  let listeners = listenersOf.get(signal);
  if (listeners === undefined) {
    const all = new Set<() => void>();
    const tell = () => {
      for (const each of all) each();
    };
    listeners = { all, tell };
    listenersOf.set(signal, listeners);
    signal.addEventListener("abort", listeners.tell, { once: true });
  }
  listeners.all.add(listener);
}

/** Removes a listener. Removing the last one also detaches from the signal. */
export function stopListening(signal: AbortSignal | undefined, listener: () => void): void {
  const listeners = signal ? listenersOf.get(signal) : undefined;
  if (!listeners?.all.delete(listener) || listeners.all.size > 0) return;
  listenersOf.delete(signal!);
  signal!.removeEventListener("abort", listeners.tell);
}
