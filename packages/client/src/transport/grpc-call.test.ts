import { once } from "node:events";
import {
  constants,
  createServer,
  type IncomingHttpHeaders,
  type OutgoingHttpHeaders,
  type ServerHttp2Session,
  type ServerHttp2Stream,
  type Settings,
} from "node:http2";
import {
  type AddressInfo,
  connect,
  createServer as createPlainServer,
  type Socket,
} from "node:net";
import { encodeMessage, etcdserverpb } from "@kvorum/api";
import { nodeClock } from "@kvorum/base/node";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { Client } from "../client.ts";
import type { ClientOptions } from "../client-options.ts";
import { limits } from "../limits.ts";
import { Relay } from "../relay/relay.ts";
import { headerAt } from "../test-support.ts";
import { errorOfReset, formatTimeout } from "./call-status.ts";

const { PutResponse, RangeResponse, RangeStreamResponse, WatchResponse } = etcdserverpb;
const { NGHTTP2_CANCEL, NGHTTP2_ENHANCE_YOUR_CALM, NGHTTP2_NO_ERROR, NGHTTP2_REFUSED_STREAM } =
  constants;

/** @param nth counts the server's streams from 0 */
type Handler = (stream: ServerHttp2Stream, nth: number) => unknown;

/** A bare HTTP/2 server, and a client of it. */
async function serve(handle: Handler, options: Partial<ClientOptions> = {}, settings?: Settings) {
  const server = createServer({ settings: settings ?? {}, maxSessionMemory: 1_000 });
  const requests: IncomingHttpHeaders[] = [];
  const sessions: ServerHttp2Session[] = [];
  const sockets: Socket[] = [];
  server.on("connection", (socket) => sockets.push(socket));
  server.on("session", (session) => sessions.push(session));
  server.on("stream", (stream: ServerHttp2Stream, headers) => {
    stream.on("error", () => undefined);
    handle(stream, requests.push(headers) - 1);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const endpoint = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const client = new Client({ endpoints: [endpoint], ...options });
  onTestFinished(() => {
    client.close();
    for (const session of sessions) session.destroy();
    server.close();
  });
  return { client, kv: client.kv, endpoint, requests, sessions, sockets };
}

function frame(message: Uint8Array): Buffer {
  const prefix = Buffer.alloc(5);
  prefix.writeUInt32BE(message.length, 1);
  return Buffer.concat([prefix, message]);
}

const PUT = frame(encodeMessage(PutResponse, PutResponse.create({ header: headerAt(6) })));
/** The header of a GOAWAY frame without debug data. */
const GOAWAY_HEAD = Buffer.of(0, 0, 8, 7, 0, 0, 0, 0, 0);
const OK = { "grpc-status": "0" };

function begin(stream: ServerHttp2Stream, trailers: OutgoingHttpHeaders = OK): ServerHttp2Stream {
  stream.resume().respond({ "content-type": "application/grpc" }, { waitForTrailers: true });
  return stream.on("wantTrailers", () => stream.sendTrailers(trailers));
}

const respond: Handler = (stream) => begin(stream).end(PUT);

function refuse(stream: ServerHttp2Stream, headers: OutgoingHttpHeaders): void {
  stream.respond(headers, { endStream: true });
}

function setLimits(changed: Partial<Record<keyof typeof limits, number>>): void {
  const before = { ...limits };
  Object.assign(limits, changed);
  onTestFinished(() => void Object.assign(limits, before));
}

describe("a request", () => {
  test("has gRPC's headers, the token and the time that is left", async () => {
    const { kv, requests, endpoint } = await serve(respond, { auth: { token: "t" } });
    await kv.put("a", "b");
    await kv.put("a", "b", { timeoutMs: 99_000_000 });
    expect(requests[0]).toMatchObject({
      ":method": "POST",
      ":scheme": "http",
      ":authority": endpoint,
      ":path": "/etcdserverpb.KV/Put",
      "content-type": "application/grpc",
      te: "trailers",
      hasleader: "true",
      token: "t",
    });
    const timeouts = requests.map((headers) => headers["grpc-timeout"]);
    expect(timeouts).toEqual([undefined, expect.stringMatching(/^9[89]\d{6}m$/)]);
  });

  test.each([
    [0.2, "1m"],
    [99_999_999, "99999999m"],
    [100_000_001, "100001S"],
    [limits.timeoutMsMax, "99999999H"],
  ])("with %d ms left says %s", (leftMs, text) => {
    expect(formatTimeout(leftMs)).toBe(text);
  });

  test("is not sent if it is too long, can't be encoded, or is out of time", async () => {
    const { kv, requests } = await serve(respond, { sendBytesMax: 100 });
    await kv.put("a", Buffer.alloc(95));
    await expect(kv.put("a", Buffer.alloc(96))).rejects.toMatchObject({
      code: "RESOURCE_EXHAUSTED",
      message: "trying to send message larger than max (101 vs. 100)",
    });
    await expect(kv.put("a", "b", { lease: 2n ** 70n })).rejects.toMatchObject({
      code: "INTERNAL",
    });
    await expect(kv.put("a", "b", { timeoutMs: 0 })).rejects.toThrow("deadline exceeded");
    await kv.put("a", "b");
    expect(requests).toHaveLength(2);
  });

  test("with a line break in its token fails, and doesn't show the token", async () => {
    const { kv } = await serve(respond, { auth: { token: "secret\n" } });
    await expect(kv.put("a", "b")).rejects.toThrow(/^the token has a (?!.*secret).*line break/);
  });

  test("may be one of many that together exceed Node's session memory", async () => {
    const { kv } = await serve((stream) => stream.resume().on("end", () => respond(stream, 0)), {
      sendBytesMax: -1,
    });
    const puts = Array.from({ length: 6 }, () => kv.put("a", Buffer.alloc(3 * 1024 ** 2)));
    expect(await Promise.all(puts)).toHaveLength(6);
  });

  test("waits for a free stream, and is not sent if it is cancelled meanwhile", async () => {
    const held: ServerHttp2Stream[] = [];
    const hold: Handler = (stream, nth) => (nth === 0 ? held.push(stream) : respond(stream, nth));
    const { kv, requests, sessions } = await serve(hold, {}, { maxConcurrentStreams: 1 });
    const stop = new AbortController();
    const first = kv.put("a", "b");
    const cancelled = kv.delete("a", { signal: stop.signal });
    const rest = Array.from({ length: 20 }, () => kv.put("a", "b"));
    await expect.poll(() => held).toHaveLength(1);
    stop.abort();
    await expect(cancelled).rejects.toMatchObject({ code: "CANCELLED" });
    respond(held[0]!, 0);
    await Promise.all([first, ...rest]);
    expect([requests.length, sessions.length]).toEqual([21, 1]);
  });

  test("that gets its response before it is uploaded gives its stream back", async () => {
    const streams: ServerHttp2Stream[] = [];
    const { kv } = await serve((stream) => {
      streams.push(stream.pause());
      refuse(stream, { "grpc-status": "8" });
    });
    await expect(kv.put("a", Buffer.alloc(1_000_000))).rejects.toMatchObject({ grpcCode: 8 });
    await expect.poll(() => streams[0]!.rstCode).toBe(NGHTTP2_CANCEL);
  });
});

describe("a write is not repeated, and fails", () => {
  const reset = (code: number) => (stream: ServerHttp2Stream) => stream.close(code);
  const http = (status: number) => (stream: ServerHttp2Stream) => {
    stream.respond({ ":status": status });
    stream.end("<html>");
  };
  const body = (bytes: Buffer) => (stream: ServerHttp2Stream) => begin(stream).end(bytes);
  const status = (code: string, text: string) => (stream: ServerHttp2Stream) =>
    refuse(stream, { "grpc-status": code, "grpc-message": text });

  test.each<[string, string, string, Handler]>([
    ["a status", "OUT_OF_RANGE", "a: ü%\n/b", status("11", "a: %C3%BC%25%0A%2Fb")],
    ["a badly encoded text", "NOT_FOUND", "100% %zz", status("5", "100% %zz")],
    ["an unknown status", "UNKNOWN", "new", status("77", "new")],
    ["a status that is no number", "UNKNOWN", "odd", status("", "odd")],
    ["the server's deadline", "DEADLINE_EXCEEDED", "context deadline exceeded", status("4", "x")],
    [
      "a relayed failure",
      "UNAVAILABLE",
      "No connection",
      status("14", "No connection established"),
    ],
    ["HTTP 400", "INTERNAL", "HTTP status code 400", http(400)],
    ["HTTP 401", "UNAUTHENTICATED", "HTTP status code 401", http(401)],
    ["HTTP 403", "PERMISSION_DENIED", "HTTP status code 403", http(403)],
    ["HTTP 404", "UNIMPLEMENTED", "HTTP status code 404", http(404)],
    ["HTTP 429", "UNAVAILABLE", "HTTP status code 429", http(429)],
    ["HTTP 500", "UNKNOWN", "HTTP status code 500", http(500)],
    ["HTTP 503", "UNAVAILABLE", "HTTP status code 503", http(503)],
    ["a web page", "INTERNAL", "no uncompressed gRPC message", http(200)],
    ["a reset", "INTERNAL", "RST_STREAM with code 2", reset(2)],
    ["a proxy's reset", "UNAVAILABLE", "has reset the call", reset(NGHTTP2_CANCEL)],
    ["a reset for overload", "UNAVAILABLE", "has reset the call", reset(NGHTTP2_ENHANCE_YOUR_CALM)],
    ["a reset for its security", "PERMISSION_DENIED", "not secure enough", reset(12)],
    ["no message", "UNIMPLEMENTED", "No message", body(Buffer.alloc(0))],
    ["two messages", "UNIMPLEMENTED", "Too many", body(Buffer.concat([PUT, PUT]))],
    ["half a message", "INTERNAL", "within a message", body(PUT.subarray(0, -1))],
    ["a malformed message", "INTERNAL", "parsing error", body(frame(Buffer.of(0x0a, 0x7f)))],
    ["a long message", "RESOURCE_EXHAUSTED", "(101 vs 100)", body(frame(Buffer.alloc(101)))],
    ["a message, then an error", "ABORTED", "", (s) => begin(s, { "grpc-status": "10" }).end(PUT)],
    ["other trailers", "UNKNOWN", "without a gRPC status", (s) => begin(s, { a: "b" }).end(PUT)],
    ["no trailers", "INTERNAL", "without a gRPC status", (s) => s.end(PUT)],
    ["a lost connection", "UNAVAILABLE", "Connection dropped", (s) => s.session!.destroy()],
    [
      "a GOAWAY that says REFUSED_STREAM of the whole connection",
      "UNAVAILABLE",
      "Connection dropped",
      (stream) => stream.session!.goaway(NGHTTP2_REFUSED_STREAM, stream.id),
    ],
  ])("after %s with %s", async (_, code, text, handle) => {
    const { kv, requests } = await serve(handle, { receiveBytesMax: 100 });
    const message = expect.stringContaining(text);
    await expect(kv.put("a", "b")).rejects.toMatchObject({ code, message, isUnsent: false });
    expect(requests).toHaveLength(1);
  });

  test("after an error of the socket, which it names", () => {
    const cause = Object.assign(new Error("read EHOSTUNREACH"), { syscall: "read" });
    const end = { rstCode: 2, goawayCode: undefined, isBroken: true, hasResponse: false };
    const { code, message, isUnsent } = errorOfReset(end, cause);
    expect([code, message, isUnsent]).toEqual(["UNAVAILABLE", "read EHOSTUNREACH", false]);
  });

  test("after a refusal that follows the response's headers", () => {
    const end = { rstCode: NGHTTP2_REFUSED_STREAM, goawayCode: undefined, isBroken: false };
    expect(errorOfReset({ ...end, hasResponse: true }, undefined).isUnsent).toBe(false);
  });
});

describe("a stream of responses", () => {
  const part = (value: Buffer) => {
    const rangeResponse = RangeResponse.fromPartial({ kvs: [{ value }] });
    return frame(encodeMessage(RangeStreamResponse, { rangeResponse }));
  };

  test.each([1, 3, 7, 20_000])("may come in chunks of %i bytes", async (chunkBytes) => {
    const values = [0, 1, 30, 2 * chunkBytes, 2].map((length, i) => Buffer.alloc(length, i));
    const bytes = Buffer.concat(values.map(part));
    const { kv } = await serve(async (stream) => {
      begin(stream);
      for (let at = 0; at < bytes.length; at += chunkBytes) {
        await new Promise((done) => stream.write(bytes.subarray(at, at + chunkBytes), done));
      }
      stream.end();
    });
    const received: Buffer[] = [];
    for await (const { kvs } of kv.getStream("a")) received.push(kvs[0]!.value);
    expect(received).toEqual(values);
  });

  test("holds the server back while it is not read, but no other call", async () => {
    const [partBytes, parts] = [256 * 1024, 64];
    let written = 0;
    const { kv } = await serve(async (stream, nth) => {
      if (nth > 0) return void respond(stream, nth);
      begin(stream);
      for (; written < parts; written++) {
        await new Promise((done) => stream.write(part(Buffer.alloc(partBytes)), done));
      }
      stream.end();
    });
    const responses = kv.getStream("a");
    await responses.next();
    for (let i = 0; i < 300; i++) await kv.put("a", "b");
    expect(written * partBytes).toBeLessThan(2 * limits.receiveWindowBytes);
    let read = 1;
    for await (const _ of responses) read++;
    expect(read).toBe(parts);
  });

  test("that is complete can still be read after the connection has ended", async () => {
    const parts = Array.from({ length: 40 }, () => part(Buffer.alloc(20_000)));
    const { kv, sockets } = await serve((stream) => {
      begin(stream).end(Buffer.concat(parts));
      stream.session!.close();
    });
    const responses = kv.getStream("a");
    await responses.next();
    await expect.poll(() => sockets[0]!.destroyed).toBe(true);
    let read = 1;
    for await (const _ of responses) read++;
    expect(read).toBe(parts.length);
  });
});

test("a relayed stream asks for more requests when the server has read the others", async () => {
  const streams: ServerHttp2Stream[] = [];
  const { endpoint } = await serve((stream) => streams.push(stream));
  const relay = new Relay({ endpoints: [endpoint] });
  onTestFinished(() => relay.close());
  const call = await relay.stream({ path: "/a.B/C", metadata: {} });
  let drains = 0;
  call.onDrain = () => drains++;
  for (const expected of [1, 2]) {
    expect(call.write(Buffer.alloc(1_000_000))).toBe(false);
    await expect.poll(() => streams[0]?.readableLength).toBeGreaterThan(0);
    expect(drains).toBe(expected - 1);
    streams[0]!.resume();
    await expect.poll(() => drains).toBe(expected);
    streams[0]!.pause();
  }
});

describe("a connection", () => {
  test("finishes its calls after a GOAWAY, and a write that it excludes is sent again", async () => {
    const held: ServerHttp2Stream[] = [];
    const { kv, sessions } = await serve((stream, nth) => {
      if (nth === 0) held.push(stream);
      else if (nth === 1) stream.session!.goaway(NGHTTP2_NO_ERROR, held[0]!.id);
      else respond(stream, nth);
    });
    const first = kv.put("a", "b");
    expect((await kv.put("a", "b")).header.revision).toBe(6);
    respond(held[0]!, 0);
    expect((await first).header.revision).toBe(6);
    await expect.poll(() => sessions.map(({ destroyed }) => destroyed)).toEqual([true, false]);
  });

  test.each<[string, Handler]>([
    ["a GOAWAY for too many pings", ({ session }) => session!.goaway(NGHTTP2_ENHANCE_YOUR_CALM)],
    ["a proxy's reset", (stream) => stream.close(NGHTTP2_CANCEL)],
  ])("carries a watch on after %s", async (_, end) => {
    const { client } = await serve((stream, nth) => {
      if (nth === 0) return void end(stream, nth);
      const to = { header: headerAt(11), watchId: 1_000_002n };
      for (const fields of [{ created: true }, { events: [{ kv: { modRevision: 11 } }] }]) {
        const response = WatchResponse.fromPartial({ ...to, ...fields });
        (stream.headersSent ? stream : begin(stream)).write(
          frame(encodeMessage(WatchResponse, response)),
        );
      }
    });
    const { value } = await client.watch("k")[Symbol.asyncIterator]().next();
    expect(value).toMatchObject({ events: [{ kv: { modRevision: 11 } }] });
  });

  test("lets a call run on after a GOAWAY, until the server goes silent", async () => {
    setLimits({ keepaliveTimeMs: 5 });
    const { kv, endpoint } = await serve(
      async (stream, nth) => {
        const session = stream.session!;
        session.goaway(NGHTTP2_NO_ERROR, stream.id);
        for (let i = 0; i < 3; i++) await once(session, "remoteSettings");
        if (nth === 0) respond(stream, nth);
      },
      { keepaliveTimeoutMs: 500 },
    );
    expect((await kv.put("a", "b")).header.revision).toBe(6);
    let isSilent = false;
    const relay = createPlainServer((near) => {
      const far = connect(Number(endpoint.split(":")[1]), "127.0.0.1").on("error", () => undefined);
      near
        .on("error", () => undefined)
        .on("close", () => far.destroy())
        .pipe(far);
      far.on("data", (bytes: Buffer) => {
        if (!isSilent) near.write(bytes);
        isSilent ||= bytes.includes(GOAWAY_HEAD);
      });
    });
    await once(relay.listen(0, "127.0.0.1"), "listening");
    const endpoints = [`127.0.0.1:${(relay.address() as AddressInfo).port}`];
    await using cut = new Client({ endpoints, keepaliveTimeoutMs: 500 });
    await expect(cut.kv.put("a", "b")).rejects.toThrow("Connection dropped");
    expect(isSilent).toBe(true);
    await once(relay.close(), "close");
  });

  test("opens few streams for a burst, and lets a watch pass the calls that wait", async () => {
    setLimits({ openCallsMax: 4 });
    const held: ServerHttp2Stream[] = [];
    let isHolding = true;
    const { client, requests } = await serve((stream, nth) => {
      if (isHolding) held.push(stream);
      else respond(stream, nth);
    });
    const burst = Promise.all(Array.from({ length: 50 }, () => client.kv.put("a", "b")));
    await expect.poll(() => held.length).toBeGreaterThanOrEqual(4);
    client.watch("k");
    await expect.poll(() => requests.at(-1)?.[":path"]).toContain("Watch");
    expect(held).toHaveLength(5);
    isHolding = false;
    for (const stream of held.slice(0, 4)) respond(stream, 0);
    expect(await burst).toHaveLength(50);
  });

  test("may refuse or drop a call that has waited longer than the time for retries", async () => {
    const late =
      (end: Handler): Handler =>
      (stream, nth) =>
        nodeClock.after(600, () => end(stream, nth));
    const refused = late((stream) => stream.close(NGHTTP2_REFUSED_STREAM));
    const dropped = late(({ session }) => session!.destroy());
    const steps = [refused, refused, respond, dropped, respond];
    const { kv, requests } = await serve((stream, nth) => steps[nth]!(stream, nth), {
      dialTimeoutMs: 500,
    });
    await kv.put("a", "b");
    await kv.get("a");
    expect(requests).toHaveLength(steps.length);
  });

  test("is replaced before its stream ids run out, and finishes its calls", async () => {
    setLimits({ callsPerConnectionMax: 3 });
    const { kv, sessions } = await serve(respond);
    await kv.put("a", "b");
    await Promise.all(Array.from({ length: 4 }, () => kv.put("a", "b")));
    await expect.poll(() => sessions.map(({ destroyed }) => destroyed)).toEqual([true, false]);
  });

  test("is replaced before cancelled calls trip nghttp2's limits, and finishes its calls", async () => {
    setLimits({ resetsPerConnectionMax: 10 });
    const first = Promise.withResolvers<ServerHttp2Stream>();
    const handle: Handler = (stream, nth) =>
      nth === 1 ? first.resolve(stream) : respond(stream, 0);
    const { kv, sessions } = await serve(handle);
    await kv.put("a", "b");
    const write = kv.put("a", "b");
    const cancelled = Array.from({ length: 3_000 }, () => {
      const stop = new AbortController();
      const call = kv.put("a", "b", { signal: stop.signal });
      stop.abort();
      return call;
    });
    await Promise.allSettled(cancelled);
    await kv.put("a", "b");
    respond(await first.promise, 0);
    expect([(await write).header.revision, sessions.length]).toEqual([6, 2]);
  });

  test("is closed when it has been idle, and made again for the next call", async () => {
    setLimits({ keepaliveTimeMs: 10, idleMs: 10 });
    const { kv, sessions } = await serve(respond);
    await kv.put("a", "b");
    await expect.poll(() => sessions[0]!.destroyed).toBe(true);
    expect((await kv.put("a", "b")).header.revision).toBe(6);
  });

  test("pings only while it has a call", async () => {
    setLimits({ keepaliveTimeMs: 5 });
    let pings = 0;
    const { kv } = await serve(async (stream, nth) => {
      if (nth === 0) stream.session!.on("ping", () => pings++);
      for (let i = 0; i < 3; i++) await once(stream.session!, "ping");
      respond(stream, nth);
    });
    await kv.put("a", "b");
    // Another client's pings measure the time, in which one of this client's may still arrive.
    const other = await serve(async (stream, nth) => {
      for (let i = 0; i < 5; i++) await once(stream.session!, "ping");
      respond(stream, nth);
    });
    const before = pings;
    await other.kv.put("a", "b");
    expect(pings).toBeLessThanOrEqual(before + 1);
    await kv.put("a", "b");
  });

  test("is dropped when a ping is not acknowledged", async () => {
    setLimits({ keepaliveTimeMs: 5 });
    // A server that has sent its settings, and then stands still.
    const frozen = createPlainServer((socket) => {
      socket.on("error", () => undefined).resume();
      socket.write(Buffer.of(0, 0, 0, 4, 0, 0, 0, 0, 0));
    });
    await once(frozen.listen(0, "127.0.0.1"), "listening");
    const endpoints = [`127.0.0.1:${(frozen.address() as AddressInfo).port}`];
    const client = new Client({ endpoints, keepaliveTimeoutMs: 20 });
    onTestFinished(() => client.close());
    const message = "Connection dropped; the request may have been applied";
    const dropped = { code: "UNAVAILABLE", message, isUnsent: false };
    await expect(client.kv.put("a", "b")).rejects.toMatchObject(dropped);
    await once(frozen.close(), "close");
  });

  test("pings half as often as the one before it, of which the server has complained", async () => {
    const keepaliveTimeMs = 123_456;
    const every = vi.spyOn(nodeClock, "every");
    onTestFinished(() => every.mockRestore());
    const complain: Handler = (stream, nth) =>
      nth < 2 ? stream.session!.goaway(NGHTTP2_ENHANCE_YOUR_CALM) : respond(stream, nth);
    const { kv } = await serve(complain, { keepaliveTimeMs, dialTimeoutMs: 60_000 });
    await kv.get("a");
    const periods = every.mock.calls.map(([ms]) => ms / keepaliveTimeMs).filter((n) => n >= 1);
    expect(periods).toEqual([1, 2, 4]);
  });

  test("ends with its client", async () => {
    const { client, sockets } = await serve(respond);
    await client.kv.put("a", "b");
    client.close();
    await expect.poll(() => sockets[0]!.destroyed).toBe(true);
  });
});
