import { afterEach, expect, it, vi } from "vitest";
import { SAMPLES_MAX, Sampler } from "./sampler.ts";

afterEach(() => vi.useRealTimers());

it("keeps a bounded number of evenly spaced samples, and takes none in a pause", async () => {
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  const meter = { elapsedMs: 0, isPaused: false };
  const sampler = new Sampler(() => meter.isPaused, { intervalMs: 10, meter, first: false });
  for (let tick = 0; tick < 3000; tick++) {
    meter.isPaused = tick % 10 === 0;
    if (!meter.isPaused) meter.elapsedMs += 10;
    vi.advanceTimersByTime(10);
    await Promise.resolve();
  }
  const samples = sampler.stop();
  expect(samples.length).toBeLessThanOrEqual(SAMPLES_MAX);
  expect(samples).toEqual(Array.from({ length: 338 }, (_, i) => ({ atMs: 80 * i, value: false })));
});
