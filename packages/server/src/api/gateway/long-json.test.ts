import { etcdserverpb, JsonMethods } from "@kvorum/api";
import { nodeClock } from "@kvorum/base/node";
import { Status, type StreamCall, type UnaryCall } from "@kvorum/grpc";
import { afterEach, expect, test, vi } from "vitest";
import { gatewayLimits } from "./limits.ts";
import { LongJson } from "./long-json.ts";
import { ask, begin, ended, RANGE, serve, stopServing, WATCH } from "./testing/served-gateway.ts";

afterEach(stopServing);

const { RangeResponse, WatchResponse } = etcdserverpb;
/** A piece for each turn. */
const limits = { jsonPieceBytes: 100, jsonTurnMs: 0 };
const kvs = Array.from({ length: 4_000 }, (_, i) => ({ key: Buffer.from(`key ${i}`) }));
const keys = kvs.map(({ key }) => ({ key: key.toString("base64") }));
const longRange = () => RangeResponse.encode(RangeResponse.fromPartial({ kvs })).finish();
const turn = () => new Promise((resolve) => setImmediate(resolve));

/** Resolves to a call to which the test responds. */
async function held(more = {}) {
  let call: UnaryCall | undefined;
  const unary = (given: UnaryCall) => {
    call = given;
  };
  await serve({ [RANGE]: { unary } }, { limits: { ...limits, ...more } });
  const { sent, response } = begin("/v3/kv/range");
  sent.end("{}");
  await expect.poll(() => call).toBeDefined();
  return { call: call!, sent, response };
}

test("a long response becomes JSON over many turns, from a copy", async () => {
  const { call, response } = await held();
  const message = longRange();
  call.respond(message);
  message.fill(0xff);
  for (let i = 0; i < 10; i++) await turn();
  expect(ended).toEqual([]);
  const { body, headers } = await response;
  expect([JSON.parse(body), headers["content-length"]]).toEqual([{ kvs: keys }, `${body.length}`]);
  expect(ended).toEqual([[RANGE, Status.OK]]);
});

test.each([false, true])(
  "reads get no budget until a conversion to JSON is done or given up (%s)",
  async (givesUp) => {
    const { call, sent, response } = await held({ jsonWaitingBytesMax: 1_000 });
    const sendBuffer = call.peer.sendBuffer!;
    expect(sendBuffer.isShort).toBe(false);
    call.respond(longRange());
    expect(sendBuffer.isShort).toBe(true);
    response.catch(() => {});
    if (givesUp) sent.destroy();
    await new Promise<void>((resolve) => sendBuffer.whenFree(resolve));
    expect([sendBuffer.isShort, ended]).toEqual([
      false,
      [[RANGE, givesUp ? Status.CANCELLED : Status.OK]],
    ]);
  },
);

const refused = { status: 500, body: expect.stringContaining("no valid") };

test.each([50, -3])("a response that is cut at %i fails its call", async (end) => {
  const { call, response } = await held();
  call.respond(longRange().subarray(0, end));
  expect(await response).toMatchObject(refused);
});

test.each([50, -3])("a stream's message that is cut at %i cancels its handler", async (end) => {
  const events = kvs.map((kv) => ({ kv }));
  const message = WatchResponse.encode(WatchResponse.fromPartial({ events })).finish();
  const onCancel = vi.fn();
  const stream = (call: StreamCall) => {
    call.onCancel = onCancel;
    call.write(message.subarray(0, end));
  };
  await serve({ [WATCH]: { stream } }, { limits });
  expect(await ask("/v3/watch", "{}")).toMatchObject(refused);
  expect(onCancel).toHaveBeenCalledOnce();
});

test("a stream keeps its order, goes on behind a line above its bound, and ends behind the last", async () => {
  const response = (watchId: number, count: number) => {
    const events = kvs.slice(0, count).map((kv) => ({ kv }));
    return WatchResponse.encode(WatchResponse.fromPartial({ watchId, events })).finish();
  };
  let isShort: boolean | undefined;
  await serve(
    {
      [WATCH]: {
        stream: (call) => {
          call.write(response(1, kvs.length));
          isShort = call.peer.sendBuffer?.isShort;
          call.onDrain = () => {
            call.write(response(2, 50));
            call.write(response(3, 0));
            call.end();
          };
        },
      },
    },
    { limits: { ...limits, streamQueueBytesMax: 100_000, jsonWaitingBytesMax: 1_000 } },
  );
  const lines = (await ask("/v3/watch", "{}")).body.trimEnd().split("\n");
  const events = keys.map((kv) => ({ kv }));
  expect(lines.map((line) => JSON.parse(line))).toEqual([
    { result: { watch_id: "1", events } },
    { result: { watch_id: "2", events: events.slice(0, 50) } },
    { result: { watch_id: "3" } },
  ]);
  expect(isShort, "a stream takes no room from reads").toBe(false);
});

test("a stream's long message is joined only in its turn", async () => {
  const events = kvs.map((kv) => ({ kv }));
  const message = WatchResponse.encode(WatchResponse.fromPartial({ events })).finish();
  const copyNext = vi.fn((into: Uint8Array, at: number) => into.set(message, at));
  let joinedAtOnce: number | undefined;
  const stream = (call: StreamCall) => {
    call.writeParts([{ length: message.length, copyNext }]);
    joinedAtOnce = copyNext.mock.calls.length;
    call.end();
  };
  await serve({ [WATCH]: { stream } }, { limits });
  const { result } = JSON.parse((await ask("/v3/watch", "{}")).body);
  expect([joinedAtOnce, result.events.length]).toEqual([0, kvs.length]);
});

test.each([
  { isStreamed: false, isDone: false },
  { isStreamed: true, isDone: true },
])("only a stream's message takes a long turn: $isStreamed", ({ isStreamed, isDone }) => {
  const turns: (() => void)[] = [];
  let looks = 0;
  const clock = { ...nodeClock, nowMs: () => looks++ / 10, soon: turns.push.bind(turns) };
  const longJson = new LongJson(
    clock,
    { ...gatewayLimits, jsonPieceBytes: 2_000 },
    { isFull: false, isBackedUp: false },
  );
  const call = { callEnd: { isOver: false }, abort: vi.fn() };
  const onMade = vi.fn();
  const { output } = new JsonMethods().method(RANGE);
  longJson.add({ output, parts: [longRange()], call, onMade, isStreamed });
  turns.shift()!();
  expect(onMade).toHaveBeenCalledTimes(Number(isDone));
  while (turns.length > 0) turns.shift()!();
  expect(onMade).toHaveBeenCalledOnce();
});
