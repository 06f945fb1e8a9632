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
