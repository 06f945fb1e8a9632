import { createServer, type IncomingHttpHeaders, request, type Server } from "node:http";
import { type AddressInfo, connect } from "node:net";
import { assert } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import type { CallObserver, Method } from "@kvorum/grpc";
import {
  isWebSocketUpgrade,
  routeWebSocketUpgrades,
} from "../../../shared/http/websocket-upgrades.ts";
import { JsonGateway, type JsonGatewayOptions } from "../json-gateway.ts";

export type Handle = Extract<Method, { kind: "unary" }>["handle"];
export type Open = Extract<Method, { kind: "stream" }>["open"];

export const RANGE = "/etcdserverpb.KV/Range";
export const WATCH = "/etcdserverpb.Watch/Watch";
export const SNAPSHOT = "/etcdserverpb.Maintenance/Snapshot";

export interface GatewayResponse {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: string;
}

/** What observers were told since the last `serve`: path and status of each call that ended. */
export const ended: [path: string, code: number][] = [];
const observer: CallObserver = {
  ended: (call, code) => ended.push([call.path, code]),
  received: () => {},
  sent: () => {},
};

let server: Server | undefined;

/** Serves a gateway over HTTP/1.1; for one test at a time. */
export async function serve(
  methods: Record<string, { unary: Handle } | { stream: Open }>,
  options: Partial<JsonGatewayOptions> = {},
): Promise<JsonGateway> {
  ended.length = 0;
  const table = Object.entries(methods).map(([path, given]): [string, Method] => [
    path,
    "unary" in given
      ? { kind: "unary", handle: given.unary, observer }
      : { kind: "stream", open: given.stream, observer },
  ]);
  const gateway = new JsonGateway({
    methods: new Map(table),
    clock: nodeClock,
    messageBytesMax: 1000,
    ...options,
  });
  const listening = createServer({ shouldUpgradeCallback: isWebSocketUpgrade }, gateway.handler);
  routeWebSocketUpgrades(listening);
  server = listening;
  await new Promise<void>((resolve) => listening.listen(0, "127.0.0.1", resolve));
  return gateway;
}

export function servedPort(): number {
  assert(server !== undefined, "serve comes first");
  return (server.address() as AddressInfo).port;
}

export function stopServing(): void {
  server?.closeAllConnections();
  server?.close();
}

/** A request whose body the test writes to `sent`; `parts` grows with what comes back. */
export function begin(path: string, headers: Record<string, string> = {}, method = "POST") {
  const sent = request({ host: "127.0.0.1", port: servedPort(), path, method, headers });
  const parts: string[] = [];
  const response = new Promise<GatewayResponse>((resolve, reject) => {
    sent.on("error", reject).on("response", (incoming) => {
      incoming.setEncoding("utf8").on("data", (part: string) => parts.push(part));
      incoming.on("end", () => {
        const { statusCode: status = 0, headers: fields } = incoming;
        resolve({ status, headers: fields, body: parts.join("") });
      });
    });
  });
  return { sent, response, parts };
}

export async function ask(
  path: string,
  body: string | Buffer,
  headers: Record<string, string> = {},
  method = "POST",
): Promise<GatewayResponse> {
  const { sent, response } = begin(path, headers, method);
  sent.end(body);
  return response;
}

/** The chunks of HTTP/1.1 in which a response comes; Node's client would join or split them. */
export async function chunksOf(path: string, body: string): Promise<string[]> {
  const socket = connect(servedPort(), "127.0.0.1");
  const head = `POST ${path} HTTP/1.1\r\nHost: a\r\nConnection: close\r\nContent-Length: ${body.length}`;
  socket.write(`${head}\r\n\r\n${body}`);
  const response = Buffer.concat(await socket.toArray()).toString();
  // Each stands behind a line with its length, and JSON has no carriage return.
  const lines = response.slice(response.indexOf("\r\n\r\n") + 4).split("\r\n");
  return lines.filter((line, i) => i % 2 === 1 && line !== "");
}
