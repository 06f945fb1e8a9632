import type { Gap, RawBatch, RawList } from "@kvorum/api";
import { nodeClock } from "@kvorum/base/node";
import type { UnaryCall } from "@kvorum/grpc";
import { expect, test, vi } from "vitest";
import { WorkQueue } from "../../../shared/admission/work-queue.ts";
import { sendLongResponse } from "./long-response.ts";

const readQueue = new WorkQueue("reads", nodeClock);

const batchOf = () => ({ count: 1, length: 3 }) as RawBatch;
const gapOf = (list: Pick<RawList, "keep" | "batches">): Gap => ({
  at: 1,
  list: { count: 1, listBytes: 3, readyBytes: 0, ...list } as RawList,
});

test("responses that may go on together are read in several turns", async () => {
  const BATCH_MS = 20;
  let [nowMs, pins] = [0, 0];
  const clock = { ...nodeClock, nowMs: () => nowMs };
  const unread = {
    keep() {
      pins++;
      return () => void pins--;
    },
    *batches() {
      nowMs += BATCH_MS;
      yield batchOf();
    },
  };
  const gap = gapOf(unread);
  const [end, workQueue] = [vi.fn(), new WorkQueue("reads", clock)];
  const sent = Array.from({ length: 30 }, () => {
    const respondInPieces = () => ({ cancelled: false, writePieces: () => true, end });
    const call = { cancelled: false, peer: {}, respondInPieces } as unknown as UnaryCall;
    return sendLongResponse(call, [Buffer.alloc(1), gap], { clock, workQueue, readQueue });
  });
  expect(pins).toBe(30);
  while (pins > 0) {
    const beforeMs = nowMs;
    await new Promise<void>((resolve) => clock.soon(resolve));
    expect(nowMs - beforeMs).toBeLessThanOrEqual(2 * BATCH_MS);
  }
  await Promise.all(sent);
  expect(end).toHaveBeenCalledTimes(30);
});

test.each([false, true])(
  "a whole response is not read until there is budget; cancelled: %s",
  async (cancelled) => {
    const [release, whenFree, respondParts] = [vi.fn(), vi.fn(), vi.fn()];
    const batches = vi.fn(function* () {
      yield batchOf();
    });
    const unread = { keep: vi.fn(() => release), batches };
    const call = {
      cancelled: false,
      defersLarge: true,
      peer: { sendBuffer: { isShort: true, whenFree } },
      respondParts,
    };
    const response = [Buffer.alloc(1), gapOf(unread)];
    const options = { clock: nodeClock, workQueue: new WorkQueue("reads", nodeClock), readQueue };
    const sent = sendLongResponse(call as unknown as UnaryCall, response, options);
    const counts = () =>
      [unread.keep, batches, respondParts, release].map((f) => f.mock.calls.length);
    await vi.waitUntil(() => whenFree.mock.lastCall);
    expect(counts()).toEqual([1, 0, 0, 0]);
    call.cancelled = cancelled;
    call.peer.sendBuffer.isShort = false;
    whenFree.mock.lastCall![0]();
    await sent;
    expect(counts()).toEqual(cancelled ? [1, 0, 0, 1] : [1, 1, 1, 1]);
  },
);
