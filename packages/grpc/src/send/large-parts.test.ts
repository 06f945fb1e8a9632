import { expect, test } from "vitest";
import { defaultLimits, portions } from "../limits.ts";
import { SocketClock } from "../testing/harness.ts";
import { LargeParts } from "./large-parts.ts";

const PART = 1_000_000;
const SPENT = defaultLimits.sharedQueueBytes * portions.queueShare;

/** Streams that each ask for one part, while other connections have spent the shared room. */
function lineOf(count: number) {
  const context = {
    clock: new SocketClock(),
    limits: defaultLimits,
    queued: { bytes: SPENT, heldBytes: 0 },
  };
  const parts = new LargeParts(context);
  const [made, woken]: [number[], number[]] = [[], []];
  const streams = Array.from({ length: count }, (_, i) => {
    return { queuedBytes: 0, sendWindow: 1, ended: false, onDrain: () => void woken.push(i) };
  });
  const ask = (i: number): void => {
    if (!parts.admits(streams[i]!, PART)) return;
    streams[i]!.queuedBytes = PART;
    made.push(i);
  };
  const check = (times: number): void => {
    for (let i = 0; i < times; i++) {
      context.clock.advance(portions.stalledMs);
      woken.splice(0).forEach(ask);
    }
  };
  for (const i of streams.keys()) ask(i);
  return { ...context, parts, streams, made, woken, ask, check };
}

test("parts are made in order, each when the one before it has nearly left", () => {
  const { parts, streams, made, ask, check, queued } = lineOf(4);
  check(50);
  expect(made).toEqual([0]);
  streams[0]!.queuedBytes = 1_000;
  parts.check(true);
  // Its stream goes on with short portions, and others ask out of turn.
  streams[0]!.queuedBytes = PART;
  for (const i of [3, 2, 1]) ask(i);
  expect([made, queued.bytes]).toEqual([[0, 1], SPENT]);
  streams[1]!.queuedBytes = 100_000;
  parts.check(true);
  ask(2);
  expect(made).toEqual([0, 1, 2]);
});

test("free shared budget is offered once, and is reclaimed from closed streams", () => {
  const { parts, streams, woken, queued, clock } = lineOf(10);
  queued.bytes -= 3 * PART;
  clock.advance(5 * portions.stalledMs);
  expect(woken).toEqual([1, 2, 3]);
  for (const stream of streams) parts.remove(stream);
  expect(queued.bytes).toBe(SPENT - 3 * PART);
});

test("the last of a thousand streams is reached though its client reads none of the others", () => {
  const { streams, made, check } = lineOf(1_000);
  for (const stream of streams) stream.sendWindow = 0;
  check(4);
  expect(made).toHaveLength(1 + 2 + 4);
  check(14);
  expect(made).toHaveLength(1_000);
});

test("a call that failed while it waited passes its slot on", () => {
  const { parts, streams, made, check } = lineOf(3);
  Object.assign(streams[1]!, { ended: true, onDrain: undefined });
  parts.remove(streams[0]!);
  check(2);
  expect(made).toEqual([0, 2]);
});

test("the last call frees its budget if it fails before it asks again", () => {
  const { parts, streams, queued, clock } = lineOf(2);
  parts.remove(streams[0]!);
  parts.check(false);
  streams[1]!.ended = true;
  clock.advance(portions.stalledMs);
  expect(queued.bytes).toBe(SPENT);
});

test("a stream that is read through a small window keeps its place", () => {
  const { streams, made, check } = lineOf(2);
  for (let i = 1; i < 10; i++) {
    Object.assign(streams[0]!, { sendWindow: 0, queuedBytes: PART - i * 65_535 });
    check(1);
  }
  expect(made).toEqual([0]);
});
