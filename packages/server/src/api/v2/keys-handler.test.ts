import { setImmediate } from "node:timers/promises";
import { SimulatedClock } from "@kvorum/base";
import type { Http2Exchange } from "@kvorum/grpc";
import { expect, test, vi } from "vitest";
import { createHttp2Handler } from "../../shared/http/http2-handler.ts";
import type { Exchange } from "./exchange.ts";
import { KeysHandler, type KeysHandlerOptions } from "./keys-handler.ts";
import { Tree } from "./tree.ts";

test.each([true, false])("a watch begins only if its client is still there: %s", async (stays) => {
  const path = "/v2/keys/a";
  const exchange = {
    method: "GET",
    path,
    headers: new Map(),
    body: Buffer.alloc(0),
    peer: {},
    cancelled: false,
    begin: () => {},
    write: () => true,
  };
  const watch = vi.fn();
  const loaded = async () => {
    exchange.cancelled = !stays;
  };
  const handler = new KeysHandler({
    access: { clusterId: "1", standing: () => ({}) },
    replica: { loaded, basis: { index: 1, nowMs: 0 }, watchers: { watch } },
  } as unknown as KeysHandlerOptions);
  await new Promise((resolve) => {
    const handle = createHttp2Handler((request, response) => {
      resolve(handler.serve({ request, response, method: "GET", path, query: "wait=true" }));
    }, new SimulatedClock());
    handle(exchange as unknown as Http2Exchange);
  });
  expect(watch).toHaveBeenCalledTimes(stays ? 1 : 0);
});

test("reads that come at once are spread over turns of the event loop", async () => {
  const clock = new SimulatedClock();
  const done = vi.fn(() => clock.stall(4));
  const handler = new KeysHandler({
    clock,
    stats: { done },
    access: { clusterId: "1", standing: () => ({}) },
    replica: { loaded: async () => {}, basis: { index: 1, nowMs: 0, tree: new Tree() } },
  } as unknown as KeysHandlerOptions);
  const response = { setHeader() {}, writeHead() {}, end() {} };
  const asked = { request: { socket: {} }, response, method: "GET", path: "/v2/keys", query: "" };
  const all = Array.from({ length: 20 }, () => handler.serve(asked as unknown as Exchange));
  await setImmediate();
  expect(done).toHaveBeenCalledTimes(3);
  await clock.run(1_000);
  await Promise.all(all);
  expect(done).toHaveBeenCalledTimes(20);
});
