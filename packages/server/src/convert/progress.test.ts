import { SimulatedClock } from "@kvorum/base";
import { expect, test } from "vitest";
import { ConversionProgress, describeStatus } from "./progress.js";

test("a status comes every few seconds, also while nothing moves, until the end", async () => {
  const clock = new SimulatedClock();
  const lines: string[] = [];
  const progress = new ConversionProgress({
    clock,
    onStatus: (status) => lines.push(describeStatus(status)),
  });
  await clock.advance(3_000);
  progress.begin("copying", 4e9);
  progress.advance(1e9);
  await clock.advance(3_000);
  progress.stop();
  await clock.advance(10_000);
  // Three more quarters of 3 s each, and 3 s to verify, as long as reading took.
  expect(lines).toEqual(["reading, 0 B of 0 B, ? left", "copying, 1.0 GB of 4.0 GB, 12s left"]);
});

test("a terminal gets a bar with the step and the time left", async () => {
  const clock = new SimulatedClock();
  let screen = "";
  const write = (text: string | Uint8Array) => {
    screen += Buffer.from(text);
  };
  const progress = new ConversionProgress({
    clock,
    terminal: { isTerminal: true, columns: 80, write },
  });
  progress.begin("verifying", 2e6);
  await clock.advance(2_000);
  progress.advance(1e6);
  progress.stop();
  expect(screen).toMatch(/convert: verifying █+░+ 50% \| 1.0 MB of 2.0 MB \| 2s left/);
});
