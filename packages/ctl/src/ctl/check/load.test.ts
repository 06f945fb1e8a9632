import { SimulatedClock } from "@kvorum/base";
import { expect, test } from "vitest";
import { verdict } from "./check-perf.ts";
import { PacedPermits } from "./load.ts";

const calm = { perSecond: 149.5, slowest: 0.02, deviation: 0.004, errors: new Map() };

test("a cluster that keeps up passes, in etcdctl's words", () => {
  expect(verdict(calm, 150)).toEqual({
    isGood: true,
    lines: [
      "PASS: Throughput is 150 writes/s",
      "PASS: Slowest request took 0.020000s",
      "PASS: Stddev is 0.004000s",
      "PASS",
    ],
  });
});

test.each([
  [{ ...calm, perSecond: 135 }, "FAIL: Throughput too low: 136 writes/s"],
  [{ ...calm, slowest: 0.6 }, "Slowest request took too long: 0.600000s"],
  [{ ...calm, deviation: 0.2 }, "Stddev too high: 0.200000s"],
  [{ ...calm, errors: new Map([["lost", 2]]) }, "FAIL: ERROR(lost) -> 2"],
])("a cluster that does not keep up fails: %o", (figures, line) => {
  const { lines, isGood } = verdict(figures, 150);
  expect(isGood).toBe(false);
  expect(lines).toContain(line);
  expect(lines.at(-1)).toBe("FAIL");
});

test("turns come at the set rate for any number of consumers, and then end", async () => {
  const clock = new SimulatedClock();
  const options = {
    clock,
    perSecond: 100,
    durationMs: 1_000,
    signal: new AbortController().signal,
  };
  const turns = new PacedPermits(options);
  let taken = 0;
  const work = async () => {
    while (await turns.take()) taken++;
  };
  const workers = Promise.all(Array.from({ length: 7 }, work));
  for (let ms = 0; ms < 1_010; ms += 5) {
    clock.advance(5);
    await new Promise((resolve) => setImmediate(resolve));
  }
  await workers;
  expect(taken).toBeGreaterThanOrEqual(99);
  expect(taken).toBeLessThanOrEqual(101);
});
