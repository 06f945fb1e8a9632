import { setImmediate as turn } from "node:timers/promises";
import { SimulatedClock } from "@kvorum/base";
import { expect, test } from "vitest";
import { DelayLine, IN_FLIGHT_BYTES_MAX } from "./delay-line.ts";

test("writes travel at the same time, and neither they nor the end overtake another", async () => {
  const clock = new SimulatedClock();
  const delaysMs = [10, 10, 1, 20];
  const line = new DelayLine(clock, () => delaysMs.shift()!);
  const startMs = clock.nowMs();
  const arrived: string[] = [];
  const note = (what: unknown = "end") => arrived.push(`${what} ${clock.nowMs() - startMs}`);
  line.on("data", note).on("end", note);
  for (let ms = 0; ms < 30; ms++) {
    if (ms < 3) line.write("abc"[ms]);
    if (ms === 3) line.end();
    await turn();
    clock.advance(1);
  }
  expect(arrived).toEqual(["a 10", "b 11", "c 11", "end 23"]);
});

test("a reader that stands still holds the writer up, and loses nothing", async () => {
  const line = new DelayLine(new SimulatedClock(), () => 0);
  for (let i = 0; i < 12; i++) line.write(Buffer.alloc(IN_FLIGHT_BYTES_MAX / 4));
  line.end();
  await turn();
  expect(line.writableLength).toBeGreaterThanOrEqual(2 * IN_FLIGHT_BYTES_MAX);
  expect(Buffer.concat(await line.toArray()).length).toBe(3 * IN_FLIGHT_BYTES_MAX);
});
