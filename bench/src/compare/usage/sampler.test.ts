import { afterEach, expect, it, vi } from "vitest";
import { SAMPLES_MAX, Sampler } from "./sampler.ts";

afterEach(() => vi.useRealTimers());

it("keeps a bounded number of evenly spaced samples, all of its own turns", async () => {
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  const meter = { elapsedMs: 0, isPaused: false };
  const sampler = new Sampler(() => meter.isPaused, { intervalMs: 200, meter, first: false });
  for (let tick = 0; tick < 6000; tick++) {
    meter.isPaused = tick % 2 === 1;
    if (!meter.isPaused) meter.elapsedMs += 100;
    vi.advanceTimersByTime(100);
    await Promise.resolve();
  }
  const samples = sampler.stop();
  expect(samples.length).toBeLessThanOrEqual(SAMPLES_MAX);
  expect(samples).toEqual(Array.from({ length: 376 }, (_, i) => ({ atMs: 800 * i, value: false })));
});
