import { SimulatedClock } from "@kvorum/base";
import { expect, test } from "vitest";
import { ConversionProgress, describeStatus } from "./progress.ts";

test("a status comes every few seconds, also while nothing moves, until the end", async () => {
  const clock = new SimulatedClock();
  const lines: string[] = [];
  const progress = new ConversionProgress({
    clock,
    onStatus: (status) => lines.push(describeStatus(status)),
  });
  await clock.advance(3_000);
  const runHalf = async (step: "reading" | "copying") => {
    progress.begin(step, 4e9);
    progress.advance(1e9);
    await clock.advance(1_000);
    progress.advance(1e9);
  };
  await runHalf("reading");
  await runHalf("copying");
  await clock.advance(1_000);
  progress.stop();
  await clock.advance(10_000);
  // Two more quarters of 1 s each, and 1 s to verify, as long as reading took.
  expect(lines).toEqual(["reading, 0 B of 0 B, ? left", "copying, 2.0 GB of 4.0 GB, 3s left"]);
});

test("fixed costs and the first batches don't count toward the time left", async () => {
  const clock = new SimulatedClock();
  const left: (number | undefined)[] = [];
  const progress = new ConversionProgress({ clock, onStatus: ({ leftMs }) => left.push(leftMs) });
  progress.begin("reading", 12e6);
  await clock.advance(2_900);
  progress.advance(100);
  await clock.advance(100);
  await clock.advance(900);
  progress.advance(12e6 - 100);
  // The sample is built now.
  await clock.advance(6_000);
  progress.stop();
  expect(left).toEqual([undefined, expect.closeTo(4_000, 0), expect.closeTo(4_000, 0)]);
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
  progress.advance(0.5e6);
  await clock.advance(1_000);
  progress.advance(0.5e6);
  progress.stop();
  expect(screen).toMatch(/convert: verifying █+░+ 50% \| 1.0 MB of 2.0 MB \| 2s left/);
});
