import { once } from "node:events";
import http from "node:http";
import https from "node:https";
import { connect, Socket } from "node:net";
import { text } from "node:stream/consumers";
import { nodeClock } from "@kvorum/base/node";
import { afterEach, describe, expect, it } from "vitest";
import { serverLimits } from "../../shared/limits.ts";
import type { LogFields, Logger } from "../../shared/observe/logger.ts";
import { recordingLogger } from "../../shared/observe/testing/recording-logger.ts";
import { createServerTls } from "../../shared/tls/server-tls.ts";
import { SERVER_TLS } from "../../shared/tls/testing/test-tls.ts";
import { ClientListener } from "./client-listener.ts";
import { type Caller, ConnectionLimit, readFileLimit } from "./connection-limit.ts";
import { HeldPort } from "./held-port.ts";
import { PeerListener } from "./peer-listener.ts";
import { testPort } from "./testing/test-port.ts";

const ends: (() => void)[] = [];
afterEach(() => {
  for (const end of ends.splice(0)) end();
});

const { memberConnectionsKept, waitingConnectionsMax } = serverLimits;

/** A port that greets whom it serves. */
async function greeter(
  connectionLimit: ConnectionLimit,
  options: { readonly caller?: Caller; readonly logger?: Logger } = {},
): Promise<string> {
  const { caller = "client", logger = recordingLogger() } = options;
  const port = new HeldPort(testPort({ connectionLimit, logger }), caller);
  ends.push(() => port.close());
  await port.listen();
  port.serve(
    (socket) => socket.resume().write("hello"),
    () => {},
  );
  return port.address;
}

interface Visit {
  readonly socket: Socket;
  /** "hello" when served, "" when closed without a word. */
  readonly greeting: Promise<string>;
}

function visit(at: string, request = "hello", localAddress = "127.0.0.1"): Visit {
  const socket = connect({ port: Number(at.split(":")[1]), host: "127.0.0.1", localAddress });
  ends.push(() => socket.destroy());
  socket.on("error", () => {});
  socket.write(request);
  const greeting = new Promise<string>((resolve) => {
    socket.once("data", (bytes) => resolve(String(bytes)));
    socket.once("close", () => resolve(""));
  });
  return { socket, greeting };
}

describe("the limit of connections", () => {
  it("lets clients of all ports wait for a slot, and closes those beyond", async () => {
    const limit = new ConnectionLimit(2);
    const lines: LogFields[] = [];
    const logger = recordingLogger((_, message, fields) => lines.push({ message, ...fields }));
    const ports = [await greeter(limit, { logger }), await greeter(limit)] as const;
    const served = ports.map((port) => visit(port));
    expect(await Promise.all(served.map(({ greeting }) => greeting))).toEqual(["hello", "hello"]);
    const waiting: Visit[] = [];
    for (let i = 0; i < waitingConnectionsMax; i++) {
      waiting.push(visit(ports[0]));
      await new Promise((resolve) => waiting[i]!.socket.once("connect", resolve));
    }
    for (let i = 0; i < 2; i++) expect(await visit(ports[0]).greeting).toBe("");
    const message =
      "closing new connections: the others leave no file descriptors or memory for them";
    const largest = { "largest-client": "127.0.0.1", "largest-client-connections": 2 };
    expect(lines).toEqual([
      { message: expect.stringContaining("nearly used up"), ...largest },
      { message, address: ports[0], connections: 1, ...largest },
    ]);
    served[1]!.socket.destroy();
    expect(await waiting[0]!.greeting).toBe("hello");
    // One that gave up waiting takes nobody's place.
    waiting[1]!.socket.destroy();
    waiting[0]!.socket.destroy();
    expect(await waiting[2]!.greeting).toBe("hello");
  });

  it("serves an address with few connections in place of the newest of the address with most", async ({
    skip,
  }) => {
    skip(process.platform !== "linux", "only Linux has 127.0.0.2 without set-up");
    const limit = new ConnectionLimit(20);
    const port = await greeter(limit);
    const leaked: Visit[] = [];
    for (let i = 0; i < 20; i++) {
      leaked.push(visit(port));
      await leaked[i]!.greeting;
    }
    const waiting = visit(port);
    await once(waiting.socket, "connect");
    const others: Visit[] = [];
    for (const displaced of [leaked[19]!, leaked[18]!]) {
      others.push(visit(port, "hello", "127.0.0.2"));
      await once(displaced.socket, "close");
      expect(await others.at(-1)!.greeting).toBe("hello");
    }
    expect(limit.largest()).toEqual({ host: "127.0.0.1", count: 18 });
    // Three connections are more than an eighth of 18.
    expect(limit.hasSlotFor({ remoteAddress: "127.0.0.2" } as Socket)).toBe(false);
    others[0]!.socket.destroy();
    expect(await waiting.greeting).toBe("hello");
  });

  it.each(["http", "https"])(
    "lets probes by %s pass when clients hold all slots",
    async (scheme) => {
      const connectionLimit = new ConnectionLimit(0);
      const config = SERVER_TLS;
      const tls =
        scheme === "http"
          ? undefined
          : createServerTls({ config, logger: recordingLogger(), endpoint: "client" });
      const listener = new ClientListener({
        ...testPort({ connectionLimit, tls }),
        clock: nodeClock,
      });
      ends.push(() => listener.close());
      await listener.listen();
      listener.serve({ grpc: undefined, http: (_, response) => response.end("served") });
      const { get } = scheme === "http" ? http : https;
      for (const request of ["", "PRI * HTTP/2.0\r\n", "GET /metrics HTTP/1.1\r\n"]) {
        const crowd = Array.from({ length: 40 }, () => visit(listener.address, request).socket);
        await Promise.all(crowd.map((socket) => once(socket, "connect")));
        const options = { agent: false, rejectUnauthorized: false };
        const [response] = await once(
          get(`${scheme}://${listener.address}/livez`, options),
          "response",
        );
        expect(await text(response)).toBe("served");
      }
    },
  );

  it("reserves slots for other members", async () => {
    const limit = new ConnectionLimit(1);
    const clients = await greeter(limit);
    const members = await greeter(limit, { caller: "member" });
    expect(await visit(clients).greeting).toBe("hello");
    const all = Array.from({ length: memberConnectionsKept }, () => visit(members).greeting);
    expect(new Set(await Promise.all(all))).toEqual(new Set(["hello"]));
  });

  it("ends idle HTTP connections for those that wait", async () => {
    const connectionLimit = new ConnectionLimit(1);
    const listener = new ClientListener({ ...testPort({ connectionLimit }), clock: nodeClock });
    ends.push(() => listener.close());
    await listener.listen();
    listener.serve({ grpc: undefined, http: (_, response) => response.end("served") });
    const ask = async () => {
      return await visit(listener.address, "GET / HTTP/1.1\r\nHost: a\r\n\r\n").greeting;
    };
    expect(await ask()).toContain("served");
    expect(await ask()).toContain("served");
  });

  it("spares a member's connection whose response is being sent", async () => {
    const connectionLimit = new ConnectionLimit(1);
    const listener = new PeerListener(testPort({ connectionLimit }));
    ends.push(() => listener.close());
    await listener.listen();
    // More than the system takes for a client that does not read.
    const body = "x".repeat(32 * 1024 * 1024);
    listener.serve((_, response) => response.end(body));
    const socket = connect(Number(listener.address.split(":")[1]), "127.0.0.1");
    socket.write("GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n");
    await once(socket, "readable");
    for (let i = 0; i < 2; i++) connectionLimit.admit(new Socket(), "client", () => {});
    expect((await text(socket)).length).toBeGreaterThan(body.length);
  });

  it("has plenty left only while connections leave it", () => {
    const limit = new ConnectionLimit(serverLimits.descriptorsPlenty);
    expect(limit.hasPlenty).toBe(true);
    limit.admit(new Socket(), "client", () => {});
    expect(limit.hasPlenty).toBe(false);
  });

  it("comes from the process", () => {
    expect(readFileLimit()).toBeGreaterThan(0);
  });
});
