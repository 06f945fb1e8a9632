import { once } from "node:events";
import type { Socket } from "node:net";
import { afterEach, expect, test } from "vitest";
import { Flag } from "./http2/frame.ts";
import { type Harness, SocketClock, startHarness } from "./testing/harness.ts";
import {
  dataFrame,
  grpcMessage,
  headersFrame,
  RawClient,
  requestFields,
} from "./testing/raw-client.ts";
import type { CallObserver, Method } from "./types.ts";

const CALLS = 1_200;
const WORK_MS = 1;

let harness: Harness;

afterEach(() => harness.close());

/** Its next turns wait until `isHeld` says no: the system may deliver what was sent much later. */
class HeldClock extends SocketClock {
  isHeld = (): boolean => false;

  override soon(callback: () => void): void {
    super.soon(() => (this.isHeld() ? this.soon(callback) : callback()));
  }
}

/** A server on which each call takes a millisecond; `served` has their messages in order. */
async function start(onFirst?: () => void) {
  const clock = new HeldClock();
  const served: string[] = [];
  let ended = 0;
  const dropped: number[] = [];
  const observer: CallObserver = {
    ended: () => ended++,
    dropped: (code) => dropped.push(code),
    received: () => {},
    sent: () => {},
  };
  const work: Method = {
    kind: "unary",
    observer,
    handle: (call, message) => {
      clock.stall(WORK_MS);
      if (served.push(message.toString()) === 1) onFirst?.();
      call.respond(message);
    },
  };
  const methods = new Map([["/test.Echo/Work", work]]);
  harness = await startHarness({ clock, methods, limits: { readTurnBytesMin: 0 } });
  return { clock, served, dropped, endedCalls: () => ended };
}

const request = (id: number, text: string, timeout: string): Buffer =>
  Buffer.concat([
    headersFrame(id, requestFields("/test.Echo/Work", ["grpc-timeout", timeout])),
    dataFrame(id, grpcMessage(Buffer.from(text)), Flag.END_STREAM),
  ]);

const flood = (timeout: string): Buffer =>
  Buffer.concat(Array.from({ length: CALLS }, (_, i) => request(2 * i + 1, "busy", timeout)));

const LAST = 2 * CALLS - 1;

test("a client with one call is served while another one's thousands wait", async () => {
  // Sent when the first of the others is being served, so that it comes behind them.
  const { clock, served } = await start(() => {
    const { bytesRead } = calmSocket;
    calm.send(request(1, "calm", "60S"));
    clock.isHeld = () => calmSocket.bytesRead === bytesRead;
  });
  const busy = await RawClient.handshake(harness.port);
  const accepted = once(harness.listener, "connection") as Promise<[Socket]>;
  const calm = await RawClient.handshake(harness.port);
  const [calmSocket] = await accepted;
  busy.send(flood("60S"));
  expect((await calm.trailers(1)).get("grpc-status")).toBe("0");
  expect((await busy.trailers(LAST)).get("grpc-status")).toBe("0");
  expect(served).toHaveLength(CALLS + 1);
  expect(served.indexOf("calm")).toBeLessThan(CALLS);
  for (const client of [busy, calm]) client.close();
});

test("calls whose deadline passed before their turn came get a response without work", async () => {
  const { served, dropped, endedCalls } = await start();
  const client = await RawClient.handshake(harness.port);
  client.send(flood("100m"));
  expect((await client.trailers(LAST)).get("grpc-status")).toBe("4");
  expect(served.length).toBeLessThan(0.75 * CALLS);
  expect(endedCalls(), "an observer is told of what was begun").toBe(served.length);
  expect(dropped).toEqual(Array(CALLS - served.length).fill(4));
  client.close();
});

test("calls of a connection that was closed go without work", async () => {
  const { clock, served, endedCalls } = await start();
  const client = await RawClient.handshake(harness.port);
  clock.isHeld = () => harness.server.stat().connections > 0;
  client.socket.end(flood("60S"));
  await client.closed();
  while (harness.server.stat().connections > 0) await new Promise((r) => setTimeout(r, 1));
  expect(served.length).toBeLessThan(CALLS);
  expect(endedCalls()).toBe(served.length);
});
