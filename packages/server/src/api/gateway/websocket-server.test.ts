import { once } from "node:events";
import { connect } from "node:net";
import { etcdserverpb } from "@kvorum/api";
import { Status, type StreamCall, type UnaryCall } from "@kvorum/grpc";
import { afterEach, expect, test, vi } from "vitest";
import { openWebSocket } from "./testing/open-websocket.ts";
import {
  ask,
  ended,
  RANGE,
  serve,
  servedPort,
  stopServing,
  WATCH,
} from "./testing/served-gateway.ts";

afterEach(stopServing);

const { RangeResponse, WatchResponse } = etcdserverpb;
const open = (path: string, options = {}) =>
  openWebSocket(`ws://127.0.0.1:${servedPort()}/v3/${path}`, options);
const HANDSHAKE =
  "GET /v3/watch HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n" +
  "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n";

/** Responds to each message with the number of messages so far. */
function counts(call: StreamCall): void {
  let watchId = 0;
  call.onMessage = () =>
    call.write(WatchResponse.encode(WatchResponse.fromPartial({ watchId: ++watchId })).finish());
}

test("a stream works in both directions, and is cancelled when its client leaves", async () => {
  await serve({ [WATCH]: { stream: counts } });
  const client = await open("watch");
  // More than the body buffers, so the connection is paused and resumed.
  for (let i = 0; i < 200; i++) client.socket.send(`{${" ".repeat(5_000)}}`);
  for (let i = 1; i <= 200; i++)
    expect(await client.next()).toEqual({ result: { watch_id: `${i}` } });
  client.socket.close();
  await expect.poll(() => ended).toEqual([[WATCH, Status.CANCELLED]]);
});

test.each([
  { what: "short", limits: {} },
  { what: "converted in pieces", limits: { jsonPieceBytes: 100 } },
  { what: "streamed", limits: { wholeResponseBytesMax: 100, jsonStepBytes: 300 } },
])("a unary response that is $what is one message, and then the end", async ({ limits }) => {
  const kvs = Array(300).fill({ key: Buffer.from("a") });
  const response = RangeResponse.encode(RangeResponse.fromPartial({ kvs })).finish();
  await serve({ [RANGE]: { unary: (call: UnaryCall) => call.respond(response) } }, { limits });
  const client = await open("kv/range");
  for (const part of ['{"key":', '"YQ=="}', "{}"]) client.socket.send(part);
  expect(await client.next()).toEqual({ kvs: Array(300).fill({ key: "YQ==" }) });
  expect([await client.closed, ended]).toEqual([1000, [[RANGE, Status.OK]]]);
});

test("a client that does not read applies backpressure", async () => {
  const events = [{ kv: { value: Buffer.alloc(50_000) } }];
  const message = WatchResponse.encode(WatchResponse.fromPartial({ events })).finish();
  const onDrain = vi.fn();
  let written = 0;
  const stream = (call: StreamCall) => {
    call.onDrain = onDrain;
    call.onMessage = () => {
      do written++;
      while (call.write(message) && written < 1_000);
    };
  };
  await serve({ [WATCH]: { stream } });
  const client = await open("watch");
  client.send({});
  await expect.poll(() => onDrain).toHaveBeenCalled();
  expect(written).toBeLessThan(1_000);
  client.socket.terminate();
});

test("a message above the limit closes its connection", async () => {
  await serve({ [WATCH]: { stream: counts } }, { limits: { valueExtraBytes: 0 } });
  const client = await open("watch");
  client.socket.send(" ".repeat(2_001));
  expect(await client.closed).toBe(1009);
});

test("incomplete messages share the limit of incomplete bodies", async () => {
  await serve({ [WATCH]: { stream: counts } }, { limits: { heldBodyBytesMax: 1_000 } });
  const [first, second] = [await open("watch"), await open("watch")];
  first.socket.send(`{${" ".repeat(600)}`, { fin: false });
  for (let i = 0; i < 10; i++) {
    first.socket.ping(Buffer.alloc(100));
    await once(first.socket, "pong");
  }
  second.socket.send(" ".repeat(600), { fin: false });
  expect(await second.closed).toBe(1006);
  first.socket.send("}");
  expect(await first.next()).toEqual({ result: { watch_id: "1" } });
  first.socket.terminate();
});

test("a message that comes with the handshake is not lost", async () => {
  await serve({ [WATCH]: { stream: counts } });
  const socket = connect(servedPort(), "127.0.0.1");
  socket.write(Buffer.from(`${HANDSHAKE}\x81\x82\0\0\0\0{}`, "latin1"));
  let heard = "";
  socket.on("data", (bytes) => (heard += bytes));
  await expect.poll(() => heard).toMatch(/^HTTP\/1.1 101 .*"watch_id":"1"/s);
  socket.destroy();
});

test("a handshake behind an open response closes the connection", async () => {
  await serve({ [WATCH]: { stream: counts } });
  const socket = connect(servedPort(), "127.0.0.1");
  socket.write(`POST /v3/watch HTTP/1.1\r\nHost: a\r\nContent-Length: 0\r\n\r\n${HANDSHAKE}`);
  expect(await socket.toArray()).toEqual([]);
});

test("an offer of another protocol is an ordinary request, with its body", async () => {
  const unary = (call: UnaryCall, { length }: Buffer) =>
    call.respond(RangeResponse.encode(RangeResponse.fromPartial({ count: length })).finish());
  await serve({ [RANGE]: { unary } });
  for (const upgrade of ["h2c", "websocket"]) {
    const response = await ask("/v3/kv/range", '{"key":"YQ=="}', {
      connection: "Upgrade",
      upgrade,
    });
    expect(response).toMatchObject({ status: 200, body: '{"count":"3"}' });
  }
});
