import { SimulatedClock } from "@kvorum/base";
import { expect, test } from "vitest";
import { bytesToBase64 } from "../api/bytes.js";
import { LiveState } from "./live-state.js";

test("of large changes fewer lines are kept, the newest", async () => {
  const clock = new SimulatedClock();
  const kv = { key: bytesToBase64("k"), value: bytesToBase64("x".repeat(2 ** 20)), version: "1" };
  const state = new LiveState(clock, async function* () {
    for (let revision = 1; revision <= 160; revision++) {
      const events = [{ kv: { ...kv, mod_revision: String(revision) } }];
      yield { header: { revision: String(revision) }, events };
    }
    state.stop();
  });
  state.start();
  await expect.poll(() => state.isRunning.value).toBe(false);
  clock.advance(1_000);
  expect(state.lines.value[0]).toMatchObject({ revision: 160 });
  expect(state.lines.value.length).toBeGreaterThan(100);
  expect(state.lines.value.length).toBeLessThan(160);
});
