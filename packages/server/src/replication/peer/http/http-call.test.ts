import { EventEmitter } from "node:events";
import { Readable } from "node:stream";
import { SimulatedClock } from "@kvorum/base";
import { expect, test } from "vitest";
import { type Dialer, KeptConnections } from "./dialer.js";
import { callPeer, toPeerError } from "./http-call.js";

/** Whether a request is destroyed whose answer comes before it has finished, as may happen over TLS. */
async function isDestroyed(kept: KeptConnections | undefined): Promise<boolean> {
  const request = Object.assign(new EventEmitter(), {
    destroyed: false,
    end: () => request.emit("response", Readable.from([Buffer.from("answer")])),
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
      answerBytesMax: 100,
    },
  );
  return request.destroyed;
}

test("a whole answer ends a call's own connection, and never a kept one", async () => {
  expect(await isDestroyed(undefined)).toBe(true);
  expect(await isDestroyed(new KeptConnections())).toBe(false);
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
