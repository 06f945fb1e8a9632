import { setImmediate } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { expect, test, vi } from "vitest";
import { FakeOutput } from "../testing/fake-output.ts";
import { createRequest } from "../testing/requests.ts";
import { StreamHarness } from "../testing/stream-harness.ts";
import { DeliveryQueue } from "./delivery-queue.ts";

test("a queue that never runs empty lets go of what it has sent", async () => {
  const harness = new StreamHarness();
  const output = new FakeOutput();
  const stream = harness.open(output);
  stream.create(createRequest("k"));
  output.accepts = () => false;
  const push = vi.spyOn(DeliveryQueue.prototype, "push");
  for (let i = 0; i < 4; i++) harness.store.put("k", "v".repeat(100_000));
  const first = new WeakRef(push.mock.calls[0]![1]);
  const queue = push.mock.contexts[0] as DeliveryQueue;
  push.mockRestore();
  await harness.settle();
  await setImmediate();
  setFlagsFromString("--expose-gc");
  runInNewContext("gc")();
  expect([first.deref() === undefined, queue.isEmpty]).toEqual([true, false]);
});
