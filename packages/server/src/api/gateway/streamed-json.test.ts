import { once } from "node:events";
import type { IncomingMessage } from "node:http";
import { etcdserverpb } from "@kvorum/api";
import { Status, type StreamCall, type UnaryCall } from "@kvorum/grpc";
import { afterEach, expect, test, vi } from "vitest";
import type { GatewayLimits } from "./limits.ts";
import { ask, begin, ended, RANGE, serve, stopServing, WATCH } from "./testing/served-gateway.ts";

afterEach(stopServing);

const { DeleteRangeResponse, RangeResponse, WatchResponse } = etcdserverpb;
const DELETE = "/etcdserverpb.KV/DeleteRange";
const limits: Partial<GatewayLimits> = {
  wholeResponseBytesMax: 1_000,
  wholeMessageBytesMax: 1_000,
  jsonPieceBytes: 100,
  jsonStepBytes: 700,
};
const kvs = Array.from({ length: 500 }, (_, i) => ({ key: Buffer.from(`key ${i}`) }));
const keys = kvs.map(({ key }) => ({ key: key.toString("base64") }));
const range = RangeResponse.encode(RangeResponse.fromPartial({ kvs, count: 500 })).finish();

/** Writes a message in pieces that are cut anywhere, each after the call has drained. */
function feed(
  call: Pick<StreamCall, "writePieces" | "onDrain">,
  bytes: Uint8Array,
  done = () => {},
) {
  let at = 0;
  call.onDrain = () => {
    if (at >= bytes.length) return done();
    at += 1_111;
    call.writePieces([bytes.subarray(at - 1_111, at)]);
  };
  call.onDrain();
}

test("a response in pieces is streamed, and its handler hears of the last one", async () => {
  const done = vi.fn();
  const unary = (call: UnaryCall) => feed(call.respondInPieces!(range.length), range, done);
  const gateway = await serve({ [RANGE]: { unary } }, { limits });
  const { status, headers, body } = await ask("/v3/kv/range", "{}");
  expect([status, headers["transfer-encoding"]]).toEqual([200, "chunked"]);
  expect(body).toBe(JSON.stringify({ kvs: keys, count: "500" }));
  expect([ended, gateway.stat().sentBytes]).toEqual([[[RANGE, Status.OK]], range.length]);
  expect(done).toHaveBeenCalledOnce();
});

test("above the limit a range is refused, but the response to a write is sent", async () => {
  const deletion = DeleteRangeResponse.fromPartial({ deleted: 500, prevKvs: kvs });
  await serve(
    {
      [RANGE]: { unary: (call) => call.respond(range) },
      [DELETE]: { unary: (call) => call.respond(DeleteRangeResponse.encode(deletion).finish()) },
    },
    { limits: { ...limits, responseBytesMax: 2_000 } },
  );
  expect((await ask("/v3/kv/range", "{}")).status).toBe(429);
  const { body } = await ask("/v3/kv/deleterange", "{}");
  expect(JSON.parse(body)).toEqual({ deleted: "500", prev_kvs: keys });
});

test("a client that stops reading stops its response, and delays nobody else", async () => {
  const record = { kvs: [{ value: Buffer.alloc(1024 ** 2) }] };
  const piece = RangeResponse.encode(RangeResponse.fromPartial(record)).finish();
  const onCancel = vi.fn();
  const portions: (number | undefined)[] = [];
  let written = 0;
  const unary = (call: UnaryCall) => {
    if (written > 0) {
      portions.push(call.allowanceBytes);
      return call.respond(Buffer.concat([piece, piece]));
    }
    const pieces = call.respondInPieces!(2_000 * piece.length);
    pieces.onCancel = onCancel;
    pieces.onDrain = () => void (++written && pieces.writePieces([piece]));
    pieces.onDrain();
  };
  const small = { wholeResponseBytesMax: 1_000, slackStreamedResponsesMax: 0 };
  await serve({ [RANGE]: { unary } }, { limits: small });
  const { sent, response: whole } = begin("/v3/kv/range");
  whole.catch(() => {});
  const [response] = (await once(sent.end("{}"), "response")) as [IncomingMessage];
  response.pause();
  // Responses share the conversion, so the first would advance during each of these if it could.
  for (let before = -1; before !== written;) {
    before = written;
    expect(JSON.parse((await ask("/v3/kv/range", "{}")).body).kvs).toHaveLength(2);
    expect(written).toBeLessThan(64);
  }
  const stalledAt = written;
  response.resume();
  await expect.poll(() => written).toBeGreaterThan(stalledAt);
  sent.destroy();
  await expect.poll(() => onCancel).toHaveBeenCalledOnce();
  await ask("/v3/kv/range", "{}");
  expect([portions[0], portions.at(-1)]).toEqual([256 * 1024, Number.POSITIVE_INFINITY]);
});

test("a failure before the first byte gets its status", async () => {
  const unary = (call: UnaryCall) => {
    call.respondInPieces!(range.length).writePieces([range.subarray(0, 100)]);
    call.fail(Status.OUT_OF_RANGE, "compacted");
  };
  await serve({ [RANGE]: { unary } }, { limits });
  expect(await ask("/v3/kv/range", "{}")).toMatchObject({ status: 400 });
});

const events = kvs.map((kv) => ({ kv }));
const watched = WatchResponse.encode(WatchResponse.fromPartial({ events })).finish();

test.each(["/v3/kv/range", "/v3/watch"])("a later failure breaks off %s", async (path) => {
  let fail = () => {};
  const unary = (call: UnaryCall) => {
    call.respondInPieces!(range.length).writePieces([range.subarray(0, 2_000)]);
    fail = () => call.fail(Status.OUT_OF_RANGE, "compacted");
  };
  const stream = (call: StreamCall) => {
    call.beginPieces(watched.length);
    call.writePieces([watched.subarray(0, 2_000)]);
    fail = () => call.fail(Status.OUT_OF_RANGE, "compacted");
  };
  await serve({ [RANGE]: { unary }, [WATCH]: { stream } }, { limits });
  const { sent } = begin(path);
  const [response] = (await once(sent.end("{}"), "response")) as [IncomingMessage];
  fail();
  await expect(once(response, "end")).rejects.toThrow("aborted");
});

test("a stream's message above the bound for whole ones keeps its place among the lines", async () => {
  const short = (watchId: number) =>
    WatchResponse.encode(WatchResponse.fromPartial({ watchId })).finish();
  const stream = (call: StreamCall) => {
    call.write(short(1));
    expect(call.refusesResponse(2 ** 30)).toBe(false);
    call.beginPieces(watched.length);
    feed(call, watched, () => {
      call.write(short(2));
      call.end();
    });
  };
  await serve({ [WATCH]: { stream } }, { limits });
  const lines = (await ask("/v3/watch", "{}")).body.trimEnd().split("\n");
  expect(lines.map((line) => JSON.parse(line).result)).toEqual([
    { watch_id: "1" },
    { events: keys.map((kv) => ({ kv })) },
    { watch_id: "2" },
  ]);
});
