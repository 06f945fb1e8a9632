import { SimulatedClock } from "@kvorum/base";
import { expect, test } from "vitest";
import { limits } from "../limits.ts";
import { RetryThrottle } from "./retry-throttle.ts";

test("after a burst calls pass one by one, by their time left, or at their deadline", async () => {
  const clock = new SimulatedClock();
  const line = new RetryThrottle(clock);
  const startMs = clock.nowMs();
  for (let i = 0; i < limits.retriesAtOnceMax; i++) await line.pass(Infinity, undefined);
  const passed: string[] = [];
  const gap = limits.retryGapMs;
  for (const [name, leftMs] of Object.entries({ short: 1.5 * gap, some: 1_000, most: 2_000 })) {
    void line.pass(startMs + leftMs, undefined).then(() => passed.push(name));
  }
  for (const expected of [[], ["most"], ["short"], ["some"]]) {
    clock.advance(gap / 2);
    await new Promise(setImmediate);
    expect(passed.splice(0)).toEqual(expected);
  }
});
