import { SimulatedClock } from "@kvorum/base";
import { expect, test } from "vitest";
import { bytesToBase64 } from "../api/bytes.ts";
import { LiveState } from "./live-state.ts";

test("large changes leave fewer lines, and the newest are kept", async () => {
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
  expect(state.dropped.value).toBe(160 - state.lines.value.length);
});

/** A screen whose watches stay open, and a function that sends the newest one a change. */
function liveScreen() {
  const clock = new SimulatedClock();
  const watches: { prefix: string; from: string | undefined }[] = [];
  let send: (key: string) => Promise<void>;
  const state = new LiveState(clock, async function* ({ key, start_revision }) {
    watches.push({ prefix: atob(key), from: start_revision });
    for (let taken = () => {}; ; taken()) {
      const changed = await new Promise<string>((give) => {
        send = (name) => {
          give(name);
          return new Promise((resolve) => {
            taken = resolve;
          });
        };
      });
      yield { events: [{ kv: { key: btoa(changed), mod_revision: "5" } }] };
    }
  });
  const change = async (...names: readonly string[]) => {
    for (const name of names) await send(name);
    clock.advance(1_000);
  };
  const keys = () => state.shown.value.map((line) => ("key" in line ? line.key : line.text));
  return { state, watches, change, keys };
}

test("a link starts a watch of its prefix from now on, whatever the fields hold", async () => {
  const { state, watches, change, keys } = liveScreen();
  state.watchPrefix("a");
  await change("a1");
  state.prefix.value = "b";
  state.fromRevision.value = "3";
  state.filter.value = "a";
  state.pause(true);
  state.watchPrefix("b");
  await change("b1");
  expect([watches.at(-1), keys()]).toEqual([{ prefix: "b", from: "0" }, ["b1"]]);
});

test("a restart shows a replayed change once", async () => {
  const { state, change, keys } = liveScreen();
  state.fromRevision.value = "3";
  for (let i = 0; i < 2; i++) {
    state.start();
    await change("a");
  }
  expect(keys()).toEqual(["a"]);
});

test("no watch starts from an invalid revision", () => {
  const { state, watches } = liveScreen();
  state.fromRevision.value = "99999999999999999999";
  state.start();
  expect([watches, state.error.value?.code]).toEqual([[], 3]);
});

test("a pause counts the lines that its end adds, also after a clear and with a filter", async () => {
  const { state, change, keys } = liveScreen();
  state.start();
  await change("a1", "a2");
  state.pause(true);
  await change("a3");
  state.clear();
  await change("a4", "b1");
  expect(state.waiting.value).toBe(2);
  state.filter.value = "a";
  expect(state.waiting.value).toBe(1);
  state.pause(false);
  expect(keys()).toEqual(["a4"]);
});

test("a return to a stopped watch keeps its lines, and shows no rate", async () => {
  const { state, change, keys } = liveScreen();
  state.showPrefix("a");
  await change("a1");
  state.stop();
  state.showPrefix("a");
  expect([state.isRunning.value, keys(), state.counts.value]).toEqual([false, ["a1"], []]);
});
