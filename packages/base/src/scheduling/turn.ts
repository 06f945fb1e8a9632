import type { Clock } from "../clock.js";

/** Yields to the event loop. For work that is cut into chunks. */
export function turn(clock: Pick<Clock, "soon">): Promise<void> {
  return new Promise((resolve) => clock.soon(resolve));
}

/** Resolves after the delay, on that clock. It can't be cancelled. */
export function pause(clock: Clock, delayMs: number): Promise<void> {
  return new Promise((resolve) => clock.after(delayMs, resolve));
}
