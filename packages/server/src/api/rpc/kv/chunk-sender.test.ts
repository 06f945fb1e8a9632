import { setImmediate as turn } from "node:timers/promises";
import type { RawBatch } from "@kvorum/api";
import { nodeClock } from "@kvorum/base/node";
import type { StreamCall } from "@kvorum/grpc";
import type { RangeChunk } from "@kvorum/mvcc";
import { expect, onTestFinished, test } from "vitest";
import { WorkQueue } from "../../../shared/admission/work-queue.ts";
import { Pace } from "../response/pace.ts";
import { ChunkSender } from "./chunk-sender.ts";

/** Streams of three messages on full connections. A step takes 5 ms of a clock that only they move. */
function member() {
  const seen = { nowMs: 0, open: 0 };
  const clock = { ...nodeClock, nowMs: () => seen.nowMs };
  const readQueue = new WorkQueue("reads", clock);
  const stream = ({ sortSteps = 0, isRead = true } = {}) => {
    function* open() {
      seen.open++;
      try {
        for (let step = -sortSteps; step < 3; step++) {
          seen.nowMs += 5;
          const last = step === 2 ? { revision: 1, more: false, count: 3 } : undefined;
          yield { kvs: step < 0 ? undefined : ({ count: Math.abs(step) } as RawBatch), last };
        }
      } finally {
        seen.open--;
      }
    }
    const call = { peer: { sendBuffer: { isShort: true } }, cancelled: false } as StreamCall;
    const sent: unknown[] = [];
    const sendChunk = (_: unknown, { kvs }: RangeChunk) => {
      sent.push(kvs!.count);
      return isRead;
    };
    const options = { clock, readQueue, open, pace: new Pace(call), responder: { sendChunk } };
    const done = new ChunkSender(call, options).run().then((isComplete) => isComplete && sent);
    const cancel = () => Object.assign(call, { cancelled: true }).onCancel!();
    onTestFinished(cancel);
    return { done, cancel, sent, call };
  };
  const streams = (count: number, options = {}) =>
    Array.from({ length: count }, () => stream(options));
  return { seen, stream, streams };
}

test.each([0, 20])("200 streams with %i steps of sorting leave turns short", async (sortSteps) => {
  const { seen, streams } = member();
  let results: unknown;
  void Promise.all(streams(200, { sortSteps }).map(({ done }) => done)).then(
    (all) => (results = all),
  );
  for (let beforeMs = 0; results === undefined; await turn()) {
    expect(seen.nowMs - beforeMs).toBeLessThan(200);
    beforeMs = seen.nowMs;
  }
  expect(results).toEqual(Array(200).fill([0, 1, 2]));
  expect(seen.open).toBe(0);
});

test("few sort at a time, and a stream that does not sort passes those that wait", async () => {
  const { seen, stream, streams } = member();
  const endless = streams(100, { sortSteps: 1e9 });
  expect(await stream().done).toEqual([0, 1, 2]);
  expect(seen.open).toBe(16);
  for (const { cancel } of endless) cancel();
  expect(await Promise.all(endless.map(({ done }) => done))).toEqual(Array(100).fill(false));
  expect(await stream({ sortSteps: 2 }).done).toEqual([0, 1, 2]);
  expect(seen.open).toBe(0);
});

test("streams that nobody reads hold no slot, and their revision only until they end", async () => {
  const { seen, stream, streams } = member();
  const stalled = streams(40, { sortSteps: 2, isRead: false });
  expect(await stream({ sortSteps: 50 }).done).toEqual([0, 1, 2]);
  expect(stalled.map(({ sent }) => sent)).toEqual(Array(40).fill([0]));
  for (const { cancel } of stalled) cancel();
  await Promise.all(stalled.map(({ done }) => done));
  expect(seen.open).toBe(0);
});

test("a queue that drains right after a chunk wakes its stream", async () => {
  const { call, sent } = member().stream({ isRead: false });
  call.onDrain!();
  await expect.poll(() => sent).toEqual([0, 1]);
});
