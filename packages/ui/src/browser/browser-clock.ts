import type { Clock } from "@kvorum/base";

/** The browser's clock. A delay above 24 days would fire at once; nothing here needs one. */
export const browserClock: Clock = {
  wallMs: () => Date.now(),
  nowMs: () => performance.now(),
  after(delayMs, callback) {
    const id = setTimeout(callback, delayMs);
    return { clear: () => clearTimeout(id) };
  },
  every(periodMs, callback) {
    const id = setInterval(callback, periodMs);
    return { clear: () => clearInterval(id) };
  },
  soon: (callback) => void setTimeout(callback, 0),
};

/** The browser's clock, whose timers no longer fire once `ended` has aborted. */
export function clockUntil(ended: AbortSignal): Clock {
  const unlessEnded = (callback: () => void) => () => {
    if (!ended.aborted) callback();
  };
  return {
    ...browserClock,
    after: (delayMs, callback) => browserClock.after(delayMs, unlessEnded(callback)),
    every(periodMs, callback) {
      const timer = browserClock.every(periodMs, () =>
        ended.aborted ? timer.clear() : callback(),
      );
      return timer;
    },
    soon: (callback) => browserClock.soon(unlessEnded(callback)),
  };
}
