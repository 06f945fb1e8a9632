import { execFileSync } from "node:child_process";
import { SimulatedClock } from "@kvorum/base";
import { expect, test } from "vitest";
import { releaseWhenIdle } from "./release-when-idle.ts";

const hasGlibc = "glibcVersionRuntime" in (process.report.getReport() as { header: object }).header;

/** @returns what lets times of ten seconds pass, each with this work, and tells the releases so far */
function watchedProcess() {
  const clock = new SimulatedClock();
  let [worked, served, held, released] = [0, 0, 0, 0];
  const release = () => {
    released++;
    held = 0;
    // Collecting garbage is work, too.
    worked += 100;
  };
  releaseWhenIdle({
    clock,
    workedMs: () => worked,
    served: () => served,
    heldBytes: () => held,
    release,
  });
  return (times: number, { workedMs = 30, requests = 1_000, grownMiB = 0 } = {}) => {
    for (let i = 0; i < times; i++) {
      worked += workedMs;
      served += requests;
      held += grownMiB * 1024 ** 2;
      clock.advance(10_000);
    }
    return released;
  };
}

test("memory is released twice after each busy period, and not during it", () => {
  const after = watchedProcess();
  expect(after(3, { workedMs: 5_000 })).toBe(0);
  expect(after(1)).toBe(1);
  expect(after(1)).toBe(1);
  expect(after(9)).toBe(2);
  expect(after(2, { workedMs: 1_000 })).toBe(2);
  expect(after(9)).toBe(4);
});

test("a member that only exchanges heartbeats is idle, but not one that serves or sends a snapshot", () => {
  const after = watchedProcess();
  expect(after(3, { workedMs: 300, requests: 1_000 })).toBe(0);
  expect(after(3, { workedMs: 5_000, requests: 0 })).toBe(0);
  expect(after(9, { workedMs: 300, requests: 2 })).toBe(2);
});

test("under a light load memory is released when much has accumulated, at most once a minute", () => {
  const after = watchedProcess();
  const light = { workedMs: 800, requests: 200 };
  expect(after(9, { ...light, grownMiB: 3 })).toBe(0);
  expect(after(3, { workedMs: 5_000, grownMiB: 50 })).toBe(0);
  expect(after(3, { ...light, requests: 50_000 })).toBe(0);
  // V8 has collected the garbage meanwhile.
  expect(after(1, { ...light, grownMiB: -170 })).toBe(1);
  expect(after(5, { ...light, grownMiB: 40 })).toBe(1);
  expect(after(1, light)).toBe(2);
  expect(after(60, light)).toBe(2);
});

/** In a process of its own: 60 MB of buffers, of which every sixteenth stays and holds the heap's end. */
const SCRIPT = `
  import { trimHeap } from "${new URL("./release-when-idle.ts", import.meta.url)}";
  let buffers = Array.from({ length: 1024 }, () => Buffer.alloc(60_000, 1));
  buffers = buffers.filter((_, i) => i % 16 === 15);
  gc();
  gc();
  const before = process.memoryUsage.rss();
  const reason = trimHeap();
  console.log(JSON.stringify({ reason, freed: before - process.memoryUsage.rss(), held: buffers.length }));
`;

test("free memory between buffers is returned to the system", ({ skip }) => {
  skip(!hasGlibc, "only glibc has malloc_trim");
  const flags = ["--expose-gc", "--input-type=module", "--eval", SCRIPT];
  const { reason, freed } = JSON.parse(execFileSync(process.execPath, flags, { encoding: "utf8" }));
  expect(reason).toBeUndefined();
  expect(freed).toBeGreaterThan(30e6);
});
