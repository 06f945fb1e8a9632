import { SimulatedClock, utf8 } from "@kvorum/base";
import { expect, test } from "vitest";
import { limits } from "../limits.ts";
import { ManualBackend } from "../testing/manual-backend.ts";
import { BufferedBackend } from "./buffered-backend.ts";

const small = Array.from({ length: 9 }, () => "1");
const large = "x".repeat(limits.commitTrickleBytes);

test.each([
  ["a single write waits for one interval", [], 350, 100],
  ["a trickle waits until it pauses", ["1"], 350, 200],
  ["a trickle waits no longer than it may", small, 350, 300],
  ["a trickle waits until there is enough", ["1", large, ...small], 350, 200],
  ["an interval that was asked for is kept", small, 100, 100],
])("%s", async (_name, later, commitDelayMsMax, expectedMs) => {
  const [manual, clock] = [await ManualBackend.open(), new SimulatedClock()];
  const store = new BufferedBackend({
    backend: manual.backend,
    clock,
    commitIntervalMs: 100,
    commitDelayMsMax,
    onFault: (error) => expect.unreachable(String(error)),
  });
  store.put("meta", utf8("first"), utf8("1"));
  let waitedMs = 0;
  for (; manual.inFlight === 0; waitedMs += 100) {
    const value = later[waitedMs / 100];
    if (value !== undefined) store.put("meta", utf8(`k${waitedMs}`), utf8(value));
    clock.advance(100);
  }
  expect(waitedMs).toBe(expectedMs);
});
