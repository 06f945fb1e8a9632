import type { Clock } from "../clock.ts";

/** Yields to the event loop. For work that is cut into chunks. */
export function turn(clock: Pick<Clock, "soon">): Promise<void> {
  return new Promise((resolve) => clock.soon(resolve));
}

/** Source: as long as a time slice of a long read. */
const SLICE_MS = 3;

/** Visits short items in order, and yields to the event loop every few milliseconds. */
export async function forEachInSlices<Item>(
  clock: Pick<Clock, "soon" | "nowMs">,
  items: Iterable<Item>,
  visit: (item: Item) => void,
): Promise<void> {
  let endMs = clock.nowMs() + SLICE_MS;
  for (const item of items) {
    visit(item);
    if (clock.nowMs() < endMs) continue;
    await turn(clock);
    endMs = clock.nowMs() + SLICE_MS;
  }
}

/** Resolves after the delay, on that clock, or as soon as `signal` is aborted. */
export function pause(clock: Clock, delayMs: number, signal?: AbortSignal): Promise<void> {
  if (signal === undefined) return new Promise((resolve) => clock.after(delayMs, resolve));
  if (signal.aborted) return Promise.resolve();
  return new Promise((resolve) => {
    const end = (): void => {
      timer.clear();
      signal.removeEventListener("abort", end);
      resolve();
    };
    const timer = clock.after(delayMs, end);
    signal.addEventListener("abort", end);
  });
}
