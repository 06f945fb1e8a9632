import { SimulatedClock } from "@kvorum/base";
import { expect, test } from "vitest";
import { SnapshotRetries } from "./snapshot-retries.ts";

const TO = 2n;
const SECOND_MS = 1_000;

function sender() {
  const clock = new SimulatedClock();
  const state = { respondingSinceMs: undefined as number | undefined, due: 0 };
  const retries = new SnapshotRetries({
    clock,
    respondingSinceMs: () => state.respondingSinceMs,
    onDue: () => void state.due++,
  });
  const fail = (seconds: number): void => {
    retries.began(TO);
    clock.advance(seconds * SECOND_MS);
    retries.failed(TO);
  };
  /** Seconds from a failure until the next try is due. */
  const pauseAfter = (seconds: number): number => {
    const { due } = state;
    fail(seconds);
    let waited = 0;
    for (; state.due === due; waited++) clock.advance(SECOND_MS);
    return waited;
  };
  return { clock, state, retries, fail, pauseAfter };
}

test("pauses grow with the failures and with what a try costs, up to five minutes", () => {
  expect([2, 2, 2, 2].map(sender().pauseAfter)).toEqual([0, 2, 4, 6]);
  expect([400, 200, 200, 400, 200].map(sender().pauseAfter)).toEqual([0, 200, 300, 300, 300]);
});

test("a snapshot that arrives ends the series, and so does a long time without one", () => {
  const { retries, clock, pauseAfter } = sender();
  expect([2, 2].map(pauseAfter)).toEqual([0, 2]);
  retries.began(TO);
  retries.arrived(TO);
  expect([2, 2].map(pauseAfter)).toEqual([0, 2]);
  clock.advance(301 * SECOND_MS);
  expect(pauseAfter(2)).toBe(0);
});

test.each([
  { how: "it was cut off", respondingSinceMs: undefined },
  { how: "it refused the store", respondingSinceMs: 0 },
])("a member that has started again after $how does not wait", ({ respondingSinceMs }) => {
  const { state, clock, fail } = sender();
  state.respondingSinceMs = respondingSinceMs;
  for (const seconds of [60, 60]) fail(seconds);
  state.respondingSinceMs = undefined;
  clock.advance(10 * SECOND_MS);
  expect(state.due).toBe(1);
  state.respondingSinceMs = clock.nowMs();
  clock.advance(SECOND_MS);
  expect(state.due).toBe(2);
});

test("a member that stayed connected waits, as when the leader failed before it sent anything", () => {
  const { state, pauseAfter } = sender();
  state.respondingSinceMs = 0;
  expect([5, 5].map(pauseAfter)).toEqual([0, 5]);
});

test.each(["began", "stop"] as const)("a pause is void after %s", (event) => {
  const { state, clock, retries, fail } = sender();
  for (const seconds of [60, 60]) fail(seconds);
  retries[event](TO);
  clock.advance(600 * SECOND_MS);
  expect(state.due).toBe(1);
});
