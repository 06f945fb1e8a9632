import { EventEmitter, once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { Readable } from "node:stream";
import { SimulatedClock } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { expect, onTestFinished, test, vi } from "vitest";
import { SERVER_TLS, testAuthority } from "../../../shared/tls/testing/test-tls.ts";
import { Dialer, KeptConnections } from "./dialer.ts";
import { callPeer, toPeerError } from "./http-call.ts";

/**
 * Whether a request is destroyed whose response comes before it has finished, as may happen over
 * TLS.
 */
async function isDestroyed(kept: KeptConnections | undefined): Promise<boolean> {
  const request = Object.assign(new EventEmitter(), {
    destroyed: false,
    end: () => request.emit("response", Readable.from([Buffer.from("response")])),
    destroy: () => Object.assign(request, { destroyed: true }),
  });
  await callPeer(
    { dialer: { open: () => request } as unknown as Dialer, clock: new SimulatedClock() },
    {
      url: "https://peer",
      path: "/",
      method: "POST",
      headers: {},
      body: undefined,
      kept,
      signal: undefined,
      timeoutMs: 1_000,
      responseBytesMax: 100,
    },
  );
  return request.destroyed;
}

test("a whole response ends a call's own connection, and never a kept one", async () => {
  expect(await isDestroyed(undefined)).toBe(true);
  expect(await isDestroyed(new KeptConnections())).toBe(false);
});

test("calls over TLS share a kept connection, whose peer is checked", async () => {
  const files = {
    cert: readFileSync(SERVER_TLS.certFile!),
    key: readFileSync(SERVER_TLS.keyFile!),
  };
  const server = createServer(files, (_, response) => response.end()).listen(0, "127.0.0.1");
  const kept = new KeptConnections();
  onTestFinished(() => {
    kept.close();
    server.close();
  });
  await once(server, "listening");
  const checkServerIdentity = vi.fn(() => undefined);
  const tls = { options: () => ({ ca: testAuthority(), checkServerIdentity }) };
  const dialer = new Dialer({ tls, clock: nodeClock, dialTimeoutMs: 60_000 });
  const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const call = { url, path: "/", method: "GET", headers: {}, signal: undefined, kept } as const;
  const limits = { body: undefined, timeoutMs: 60_000, responseBytesMax: 100 };
  for (let i = 0; i < 5; i++) await callPeer({ dialer, clock: nodeClock }, { ...call, ...limits });
  // A call may begin before Node has freed the connection of the previous one.
  expect(checkServerIdentity.mock.calls.length).toBeOneOf([1, 2]);
});

test("a peer that refuses at all its addresses is told with the reasons", () => {
  const refused = new AggregateError([new Error("at ::1"), new Error("at 127.0.0.1")]);
  const call = {
    url: "http://p",
    path: "/",
    method: "GET",
    headers: {},
    signal: undefined,
  } as const;
  expect(toPeerError(refused, call).message).toBe("GET http://p/: at ::1; at 127.0.0.1");
});
