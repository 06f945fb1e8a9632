import { once } from "node:events";
import { createServer as createHttpServer, request } from "node:http";
import { connect } from "node:http2";
import type { Socket } from "node:net";
import { createServer } from "node:net";
import { nodeClock } from "@kvorum/base/node";
import { afterEach, describe, expect, it, vi } from "vitest";
import { GrpcServer } from "./grpc-server.ts";
import { CLIENT_PREFACE, Flag, FrameType, Setting, STREAM_ID_MAX } from "./http2/frame.ts";
import { sniffProtocol } from "./sniff.ts";
import { echoMethods, type Harness, listen, SocketClock, startHarness } from "./testing/harness.ts";
import {
  frame,
  grpcMessage,
  RawClient,
  requestFields,
  settingsFrame,
  unaryRequest,
  windowUpdate,
} from "./testing/raw-client.ts";
import type { Method, Peer, UnaryCall } from "./types.ts";

const UNARY = "/test.Echo/Unary";

let harness: Harness | undefined;

afterEach(async () => {
  await harness?.close();
  harness = undefined;
});

/** A server whose method Keep leaves its calls open. */
async function startKeeping(): Promise<{ client: RawClient; calls: UnaryCall[] }> {
  const calls: UnaryCall[] = [];
  const methods = echoMethods();
  methods.set("/test.Echo/Keep", { kind: "unary", handle: (call) => calls.push(call) });
  harness = await startHarness({ methods });
  const client = await RawClient.handshake(harness.port);
  client.send(unaryRequest(1, "/test.Echo/Keep", Buffer.from("x")));
  client.send(unaryRequest(3, UNARY, Buffer.from("x")));
  await client.trailers(3);
  return { client, calls };
}

describe("drain", () => {
  it("lets open calls finish, refuses later ones, and ends when the last is served", async () => {
    const { client, calls } = await startKeeping();
    let isDrained = false;
    const drained = harness!.server.drain().then(() => {
      isDrained = true;
    });
    expect(await client.goAway()).toMatchObject({ lastStreamId: STREAM_ID_MAX, errorCode: 0 });
    // A call that was on its way when the GOAWAY was sent is still served.
    client.send(unaryRequest(5, UNARY, Buffer.from("x")));
    expect((await client.trailers(5)).get("grpc-status")).toBe("0");
    const asked = await client.waitFor((f) => f.type === FrameType.PING && f.flags === 0);
    client.send(frame(FrameType.PING, Flag.ACK, 0, asked.payload));
    const last = await client.waitFor(
      (f) => f.type === FrameType.GOAWAY && f.payload.readUInt32BE(0) < STREAM_ID_MAX,
    );
    expect(last.payload.readUInt32BE(0)).toBe(5);
    client.send(unaryRequest(7, UNARY, Buffer.from("x")));
    await new Promise((resolve) => setTimeout(resolve, 20));
    expect(isDrained).toBe(false);
    calls[0]!.respond(Buffer.from("at last"));
    expect((await client.trailers(1)).get("grpc-status")).toBe("0");
    await client.closed();
    await drained;
    expect(client.frames.some((f) => f.streamId === 7)).toBe(false);
  });

  it("does not wait for ever for the ping's ack, and drains late connections too", async () => {
    const clock = new SocketClock();
    harness = await startHarness({ clock });
    const client = await RawClient.handshake(harness.port);
    const drained = harness.server.drain();
    await client.goAway();
    clock.advance(1_001);
    await client.closed();
    await expect(drained).resolves.toBeUndefined();
    const late = await RawClient.open(harness.port);
    late.send(Buffer.from(CLIENT_PREFACE), settingsFrame());
    await late.goAway();
    late.close();
  });

  it("waits longer for the ping's ack behind a long response", async () => {
    const clock = new SocketClock();
    const handle = (call: UnaryCall) => call.respond(Buffer.alloc(200_000));
    const methods = echoMethods().set("/test.Echo/Long", { kind: "unary", handle });
    harness = await startHarness({ clock, methods });
    const client = await RawClient.handshake(harness.port, [Setting.INITIAL_WINDOW_SIZE, 1 << 20]);
    client.send(windowUpdate(0, 1 << 20), unaryRequest(1, "/test.Echo/Long", Buffer.from("x")));
    await client.trailers(1);
    const drained = harness.server.drain();
    await client.goAway();
    clock.advance(3_000);
    client.send(unaryRequest(3, UNARY, Buffer.from("x")));
    expect((await client.trailers(3)).get("grpc-status")).toBe("0");
    clock.advance(2_001);
    await client.closed();
    await drained;
  });

  it("gives the end of a long response some seconds to arrive", async () => {
    const clock = new SocketClock();
    const handle = (call: UnaryCall) => call.respond(Buffer.alloc(200_000));
    const methods = echoMethods().set("/test.Echo/Long", { kind: "unary", handle });
    harness = await startHarness({ clock, methods });
    const accepted = once(harness.listener, "connection");
    const client = await RawClient.handshake(harness.port, [Setting.INITIAL_WINDOW_SIZE, 1 << 20]);
    const [socket] = (await accepted) as [Socket];
    // On a slow link the end comes late, and so does the client's.
    const end = vi.spyOn(socket, "end").mockReturnValue(socket);
    client.send(windowUpdate(0, 1 << 20), unaryRequest(1, "/test.Echo/Long", Buffer.from("x")));
    await client.trailers(1);
    void harness.server.drain();
    const ping = await client.waitFor((f) => f.type === FrameType.PING);
    client.send(frame(FrameType.PING, Flag.ACK, 0, ping.payload));
    await expect.poll(() => end).toHaveBeenCalled();
    clock.advance(3_000);
    await new Promise((resolve) => setTimeout(resolve, 20));
    expect(socket.destroyed).toBe(false);
    clock.advance(2_001);
    await client.closed();
  });

  it("resolves at once without connections", async () => {
    harness = await startHarness();
    await expect(harness.server.drain()).resolves.toBeUndefined();
  });
});

it("close cancels every call and closes every connection", async () => {
  const { client, calls } = await startKeeping();
  let cancels = 0;
  calls[0]!.onCancel = () => cancels++;
  harness!.server.close();
  await client.closed();
  expect(cancels).toBe(1);
  expect(harness!.server.stat().connections).toBe(0);
});

it("serves a call that Node's client began just before it closed its session", async () => {
  harness = await startHarness();
  const session = connect(`http://127.0.0.1:${harness.port}`);
  await once(session, "remoteSettings");
  const closed = once(session, "close");
  const stream = session.request(Object.fromEntries(requestFields(UNARY)));
  stream.end(grpcMessage(Buffer.from("x")));
  session.close();
  const [trailers] = await once(stream.resume(), "trailers");
  expect(trailers["grpc-status"]).toBe("0");
  await closed;
  await expect.poll(() => harness!.server.stat().connections).toBe(0);
});

it("counts connections and message bytes, and tells when a peer is gone", async () => {
  const gone: Peer[] = [];
  harness = await startHarness({ onClose: (peer) => gone.push(peer) });
  const client = await RawClient.handshake(harness.port);
  client.send(unaryRequest(1, UNARY, Buffer.alloc(100)));
  await client.trailers(1);
  expect(harness.server.stat()).toEqual({ connections: 1, receivedBytes: 100, sentBytes: 100 });
  client.close();
  while (gone.length === 0) await new Promise((resolve) => setTimeout(resolve, 2));
  expect(gone[0]!.address).toMatch(/^127\.0\.0\.1:\d+$/);
});

it("takes a socket that is gone already without keeping it", async () => {
  harness = await startHarness();
  const { server, port } = harness;
  const client = await RawClient.open(port);
  client.socket.destroy();
  server.handle(client.socket);
  await expect.poll(() => server.stat().connections).toBe(0);
});

it("asks onUnknownMethod for what the table lacks", async () => {
  const late: Method = { kind: "unary", handle: (call) => call.respond(Buffer.from("late")) };
  harness = await startHarness({
    onUnknownMethod: (path) => (path === "/late.Service/Method" ? late : undefined),
  });
  const client = await RawClient.handshake(harness.port);
  client.send(unaryRequest(1, "/late.Service/Method", Buffer.alloc(1)));
  expect((await client.trailers(1)).get("grpc-status")).toBe("0");
  client.close();
});

describe("sniffProtocol", () => {
  it("serves HTTP/1 and HTTP/2 on one port, however the first bytes are cut", async () => {
    const grpc = new GrpcServer({
      methods: echoMethods(),
      clock: nodeClock,
      maxReceiveMessageBytes: 1000,
    });
    const http = createHttpServer((incoming, response) => {
      incoming.resume();
      incoming.on("end", () => response.end(`http ${incoming.method} ${incoming.url}`));
    });
    const listener = createServer((socket) => {
      sniffProtocol(socket, { clock: nodeClock, timeoutMs: 60_000 }, (protocol, head) => {
        if (protocol === "http2") {
          grpc.handle(socket, head);
        } else {
          socket.unshift(head);
          http.emit("connection", socket);
          socket.resume();
        }
      });
    });
    const port = await listen(listener);
    const body = await new Promise<string>((resolve, reject) => {
      const call = request({ port, host: "127.0.0.1", path: "/health", method: "POST" });
      call.on("error", reject);
      call.on("response", (response) => {
        response.setEncoding("utf8");
        response.on("data", resolve);
      });
      call.end("body");
    });
    expect(body).toBe("http POST /health");
    const client = await RawClient.open(port);
    for (const byte of Buffer.from(CLIENT_PREFACE)) {
      client.send(Buffer.from([byte]));
      await new Promise((resolve) => setImmediate(resolve));
    }
    client.send(settingsFrame(), unaryRequest(1, UNARY, Buffer.from("x")));
    expect((await client.trailers(1)).get("grpc-status")).toBe("0");
    client.close();
    http.closeAllConnections();
    grpc.close();
    await new Promise((resolve) => listener.close(resolve));
  });

  it("reads what waited in the socket while the process stood still", async () => {
    const clock = new SocketClock();
    const listener = createServer();
    const port = await listen(listener);
    const accepted = once(listener, "connection");
    const client = await RawClient.open(port);
    const [socket] = await accepted;
    const protocol = new Promise((resolve) => {
      sniffProtocol(socket, { clock, timeoutMs: 10_000 }, resolve);
      socket.once("close", resolve);
    });
    client.send(Buffer.from(CLIENT_PREFACE));
    clock.stall(35_000);
    clock.advance(0);
    expect(await protocol).toBe("http2");
    client.close();
    await new Promise((resolve) => listener.close(resolve));
  });

  it("destroys a socket that says nothing", async () => {
    const clock = new SocketClock();
    let isSniffing = false;
    const listener = createServer((socket) => {
      sniffProtocol(socket, { clock, timeoutMs: 1_000 }, () => undefined);
      isSniffing = true;
    });
    const port = await listen(listener);
    const client = await RawClient.open(port);
    client.send(Buffer.from("PRI"));
    while (!isSniffing) await new Promise((resolve) => setTimeout(resolve, 2));
    clock.advance(1_001);
    await expect(client.closed()).resolves.toBeUndefined();
    await new Promise((resolve) => listener.close(resolve));
  });
});
