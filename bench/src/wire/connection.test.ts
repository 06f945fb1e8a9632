import { once } from "node:events";
import {
  createServer,
  type Http2Server,
  type Http2Session,
  type ServerHttp2Stream,
} from "node:http2";
import { type AddressInfo, createServer as createTcpServer } from "node:net";
import { nodeClock } from "@kvorum/base/node";
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { callOnce } from "../load/call-once.ts";
import { runClosedLoop } from "../load/closed-loop.ts";
import type { CallState } from "../load/operation.ts";
import { Tally } from "../load/tally.ts";
import { openWatch } from "../workloads/watch/watching.ts";
import type { Call } from "./call.ts";
import { ClientConnection } from "./connection.ts";
import type { ConnectOptions } from "./session.ts";
import { MAINTENANCE_MS_MAX, SILENCE_MS_MAX } from "./silence-watch.ts";

/** A server of another make: node:http2, which uses Huffman coding and its own dynamic table. */
let server: Http2Server | undefined;
let connection: ClientConnection | undefined;

afterEach(() => {
  connection?.close();
  server?.close();
});

function framed(message: Buffer): Buffer {
  const prefix = Buffer.alloc(5);
  prefix.writeUInt32BE(message.length, 1);
  return Buffer.concat([prefix, message]);
}

/** Echoes; "/test/Fail" responds with a status and no message. */
async function connect(options: Partial<ConnectOptions> = {}): Promise<ClientConnection> {
  const echo = createServer();
  server = echo;
  echo.on("stream", (stream: ServerHttp2Stream, headers) => {
    if (headers[":path"] === "/test/Fail") {
      const status = { "grpc-status": "9", "grpc-message": "not%20now" };
      stream.respond({ ":status": 200, ...status }, { endStream: true });
      return;
    }
    const chunks: Buffer[] = [];
    stream.on("data", (chunk: Buffer) => chunks.push(chunk));
    stream.on("end", () => {
      stream.respond(
        { ":status": 200, "content-type": String(headers["content-type"]) },
        { waitForTrailers: true },
      );
      stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" }));
      stream.end(framed(Buffer.concat(chunks).subarray(5)));
    });
  });
  await new Promise<void>((resolve) => echo.listen(0, "127.0.0.1", resolve));
  const address = echo.address();
  const port = typeof address === "object" && address !== null ? address.port : 0;
  connection = await ClientConnection.connect({
    endpoint: `127.0.0.1:${port}`,
    nowMs: nodeClock.nowMs,
    ...options,
  });
  return connection;
}

describe("ClientConnection against node:http2", () => {
  it("echoes messages from nothing to beyond every window", async () => {
    const client = await connect();
    for (const size of [0, 1, 300, 16_379, 16_380, 70_000, 1_500_000]) {
      const message = Buffer.alloc(size, size % 251);
      const response = await callOnce(client, "/test/Echo", message);
      expect(response.equals(message)).toBe(true);
    }
    expect(client.openStreams).toBe(0);
  });

  it("keeps many calls of several methods apart", async () => {
    const client = await connect();
    const responses = await Promise.all(
      Array.from({ length: 600 }, async (_, i) => {
        const message = Buffer.from(`message ${i}`);
        return (await callOnce(client, `/test/Echo${i % 3}`, message)).toString();
      }),
    );
    expect(responses).toEqual(Array.from({ length: 600 }, (_, i) => `message ${i}`));
  });

  it("reports a status that came without a message, and goes on", async () => {
    const client = await connect();
    await expect(callOnce(client, "/test/Fail", Buffer.alloc(1))).rejects.toThrow(
      "status 9: not now",
    );
    expect((await callOnce(client, "/test/Echo", Buffer.from("x"))).toString()).toBe("x");
  });

  it("ends open calls when the server goes away", async () => {
    const client = await connect();
    const isGone = new Promise<void>((resolve) => {
      server?.removeAllListeners("stream");
      server?.on("stream", (stream) => {
        stream.session?.destroy();
        resolve();
      });
    });
    const call = callOnce(client, "/test/Echo", Buffer.from("x"));
    await expect(call).rejects.toThrow(/status 14/);
    await isGone;
    expect(client.closedBecause).toBeDefined();
    await expect(callOnce(client, "/test/Echo", Buffer.from("x"))).rejects.toThrow(/status 14/);
  });
});

describe("after a graceful GOAWAY", () => {
  /** Each session takes `calls` calls. Resolves to the client and the requests that were served. */
  async function retiringAfter(calls: number) {
    const client = await connect({ followsGoaway: true });
    const [echo] = server!.listeners("stream") as ((...args: unknown[]) => void)[];
    const served: Buffer[] = [];
    server!.removeAllListeners("stream").on("stream", (stream: ServerHttp2Stream, headers) => {
      stream.on("error", () => undefined);
      const number = (stream.id! + 1) / 2;
      if (number === calls) stream.session!.goaway(0, stream.id);
      if (number > calls) return;
      stream.once("data", (chunk: Buffer) => served.push(chunk));
      echo!(stream, headers);
    });
    return { client, served };
  }

  it.each([10, 100_000])(
    "makes each call of %d bytes once, as it was first written",
    async (size) => {
      const { client, served } = await retiringAfter(3);
      let [written, correct] = [0, 0];
      const operation = {
        path: "/test/Echo",
        requestBytesMax: size,
        makesRevision: false,
        write(into: Buffer, at: number, state: CallState) {
          state.key = written++;
          into.fill(state.key, at, at + size);
          return at + size;
        },
        check(bytes: Buffer, start: number, _: number, state: CallState) {
          correct += Number(bytes[start] === state.key);
          return undefined;
        },
      };
      const tally = new Tally(100);
      const load = { connections: [client], streams: 5, tally, choose: () => operation };
      await runClosedLoop({ ...load, goesOn: () => written < 20 });
      expect([tally.errors, written, correct, served.length]).toEqual([new Map(), 20, 20, 20]);
      expect(client.closedBecause).toBeUndefined();
    },
  );

  it("keeps a stream on the old connection, and moves one that came too late", async () => {
    const client = await connect({ followsGoaway: true });
    server!.removeAllListeners("stream").on("stream", (stream: ServerHttp2Stream) => {
      if (stream.on("error", () => undefined).id !== 1) return;
      stream.session!.goaway(0, 1);
      stream.respond({ ":status": 200 });
      stream.pipe(stream);
    });
    const echoes = ["a", "b"].map(
      (first) =>
        new Promise((resolve, reject) => {
          let got = "";
          const call: Call = {
            path: "/test/Stream",
            keepsOpen: true,
            streamId: 0,
            requestBytesMax: 1,
            write: (into, at) => at + into.write(first, at),
            onMessage(bytes, start, end) {
              got += bytes.toString("latin1", start, end);
              if (got.length === 2) client.send(call, Buffer.from("2"));
              if (got.length === 3) resolve(got);
            },
            onEnd: (_, message) => reject(new Error(message)),
          };
          client.start(call);
          client.send(call, Buffer.from("1"));
        }),
    );
    expect(await Promise.all(echoes)).toEqual(["a12", "b12"]);
  });

  it("sends a call again that crossed a warning GOAWAY, if the server has stopped reading", async () => {
    const client = await connect({ followsGoaway: true });
    let session!: Http2Session;
    server!.once("stream", (stream) => (session = stream.session!));
    await callOnce(client, "/test/Echo", Buffer.from("a"));
    session.goaway(0, 2 ** 31 - 1);
    // Node writes the frame at the end of this turn, and the client reads it after that.
    await new Promise((resolve) => setImmediate(resolve));
    expect(String(await callOnce(client, "/test/Echo", Buffer.from("b")))).toBe("b");
  });

  it("does not repeat a slow call of a server that has warned of a GOAWAY", async () => {
    const client = await connect({ followsGoaway: true });
    const [echo] = server!.listeners("stream") as ((...args: unknown[]) => void)[];
    let [calls, pings] = [0, 0];
    server!.removeAllListeners("stream").on("stream", (stream: ServerHttp2Stream, headers) => {
      calls++;
      stream.session!.on("ping", () => ++pings === 2 && echo!(stream, headers));
      stream.session!.goaway(0, 2 ** 31 - 1);
    });
    expect(String(await callOnce(client, "/test/Echo", Buffer.from("a")))).toBe("a");
    expect(calls).toBe(1);
  });

  it("ends the waiting calls if no new connection can be made", async () => {
    const { client } = await retiringAfter(1);
    await callOnce(client, "/test/Echo", Buffer.from("x"));
    server!.close();
    await expect(callOnce(client, "/test/Echo", Buffer.from("x"))).rejects.toThrow(/be reached/);
    expect(client.closedBecause).toContain("can't be reached");
  });
});

describe("a silent server", () => {
  beforeEach(() => void vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] }));
  afterEach(() => void vi.useRealTimers());

  /** Echoes "/test/Echo", and sends `first` and nothing more on any other stream. */
  async function connectToSilent(first?: Buffer): Promise<ClientConnection> {
    const client = await connect();
    const [echo] = server!.listeners("stream") as ((...args: unknown[]) => void)[];
    server!.removeAllListeners("stream").on("stream", (stream: ServerHttp2Stream, headers) => {
      stream.on("error", () => undefined);
      if (headers[":path"] === "/test/Echo") return echo!(stream, headers);
      stream.respond({ ":status": 200 });
      if (first) stream.write(framed(first));
    });
    return client;
  }

  it.each([undefined, { skipVerify: true }])("fails the handshake, with TLS %j", async (tls) => {
    const mute = createTcpServer((socket) => socket.resume().on("error", () => undefined));
    onTestFinished(() => void mute.close());
    await once(mute.listen(0, "127.0.0.1"), "listening");
    const endpoint = `127.0.0.1:${(mute.address() as AddressInfo).port}`;
    const connecting = ClientConnection.connect({ endpoint, tls, nowMs: nodeClock.nowMs });
    await once(mute, "connection");
    vi.advanceTimersByTime(SILENCE_MS_MAX);
    await expect(connecting).rejects.toThrow(`${endpoint} can't be reached: no handshake for 30 s`);
  });

  it.each([
    ["/etcdserverpb.Auth/Authenticate", SILENCE_MS_MAX],
    ["/etcdserverpb.Maintenance/Defragment", MAINTENANCE_MS_MAX],
  ])("fails %s, although other calls are served", async (path, limitMs) => {
    const client = await connectToSilent();
    const call = callOnce(client, path, Buffer.alloc(0));
    for (let i = 0; i < 3; i++) {
      vi.advanceTimersByTime(limitMs / 3);
      await callOnce(client, "/test/Echo", Buffer.from("x"));
    }
    vi.advanceTimersByTime(SILENCE_MS_MAX);
    await expect(call).rejects.toThrow(`${path} got no response for ${limitMs / 1000} s`);
  });

  it.each([
    [1, undefined],
    [2, "/etcdserverpb.Watch/Watch got no response for 30 s"],
  ])("fails a watch of %d watchers only if one is not created", async (watchers, fault) => {
    const client = await connectToSilent(Buffer.from("0a0218011801", "hex"));
    const [key, ignore] = [Buffer.from("k"), () => undefined];
    const watched = { key, rangeEnd: key, watchers, onEvents: ignore, onFault: ignore };
    const opened = openWatch(client, watched).catch(String);
    await callOnce(client, "/test/Echo", key);
    if (fault === undefined) await opened;
    vi.advanceTimersByTime(MAINTENANCE_MS_MAX);
    expect(client.closedBecause).toBe(fault);
    expect(await opened).toEqual(fault && expect.stringContaining(fault));
  });
});

it("says which endpoint can't be reached", async () => {
  const refused = ClientConnection.connect({ endpoint: "127.0.0.1:1", nowMs: nodeClock.nowMs });
  await expect(refused).rejects.toThrow(/127.0.0.1:1 can't be reached/);
});
