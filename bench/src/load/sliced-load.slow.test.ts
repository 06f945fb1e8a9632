import { setTimeout } from "node:timers/promises";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, it, onTestFinished } from "vitest";
import { startServer } from "../compare/servers/server-process.ts";
import { kvorumTarget } from "../compare/servers/target.ts";
import { generatedDataset } from "../workloads/kv/dataset.ts";
import { DEFAULT_LOAD } from "./load-options.ts";
import { runSliced } from "./sliced-load.ts";
import { SLICE_MS } from "./tally.ts";

it("cuts its pauses out of the measured time and the timeline", async () => {
  const dataDir = scratchDirectory("slices");
  const server = await startServer(await kvorumTarget("memory"), { dataDir });
  onTestFinished(() => server.stop());
  const endpoints = [server.endpoint];
  const load = { ...DEFAULT_LOAD, endpoints, connections: 2, streams: 3, seconds: 0.3 };
  const pausesMs: number[] = [];
  const yieldTurn = async (): Promise<number> => {
    const fromMs = performance.now();
    await setTimeout(300);
    pausesMs.push(performance.now() - fromMs);
    return pausesMs.at(-1)!;
  };
  const startMs = performance.now();
  const result = await runSliced(load, generatedDataset(load).put, { yieldTurn });
  const activeMs = pausesMs.reduce((rest, ms) => rest - ms, performance.now() - startMs);
  expect(result.errors).toEqual({});
  expect(pausesMs.length).toBeGreaterThan(1);
  // These bounds hold however slow the machine is.
  expect(result.seconds).toBeGreaterThanOrEqual(load.seconds);
  expect((load.warmupSeconds + result.seconds) * 1000).toBeLessThanOrEqual(activeMs);
  expect(result.timeline).toHaveLength(Math.floor((result.seconds * 1000) / SLICE_MS));
  expect(result.count).toBeLessThan(result.total);
});
