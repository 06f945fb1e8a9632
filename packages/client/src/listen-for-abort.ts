import { warnOfMisuse } from "@kvorum/base/node";

/**
 * The listeners of each signal, behind one of Node's. A signal may bound any number of calls, and Node
 * walks its list for each that is added, and warns of a leak at the eleventh.
 */
const listenersOf = new WeakMap<AbortSignal, Listeners>();

interface Listeners {
  readonly all: Set<() => void>;
  readonly tell: () => void;
}

/** Has `listener` called when the signal is aborted; see `stopListening`. */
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

/** When a call is over. With the last one nothing stays of them in the signal. */
export function stopListening(signal: AbortSignal | undefined, listener: () => void): void {
  const listeners = signal ? listenersOf.get(signal) : undefined;
  if (!listeners?.all.delete(listener) || listeners.all.size > 0) return;
  listenersOf.delete(signal!);
  signal!.removeEventListener("abort", listeners.tell);
}
