import { setImmediate } from "node:timers/promises";
import { afterEach, beforeEach, expect, test } from "vitest";
import { FrameType, Setting } from "../http2/frame.ts";
import { ErrorCode } from "../http2/http2-error.ts";
import { defaultLimits } from "../limits.ts";
import { type Harness, SocketClock, startHarness } from "../testing/harness.ts";
import { RawClient, unaryRequest, windowUpdate } from "../testing/raw-client.ts";
import type { Method, UnaryCall } from "../types.ts";
import { SendBudget } from "./send-budget.ts";

let harness: Harness;
let client: RawClient;
let clock: SocketClock;

/**
 * Streams 1 to 7 get their responses together: three long ones pass the hard limit. Then a short
 * one.
 */
beforeEach(async () => {
  const calls: UnaryCall[] = [];
  const handle = (call: UnaryCall): void => {
    if (calls.push(call) < 5) return;
    for (const each of calls) each.respond(Buffer.alloc(each === call ? 1 : 100_000));
  };
  const methods = new Map<string, Method>([["/a.B/C", { kind: "unary", handle }]]);
  const limits = { queuedResponseSoftBytesMax: 100_000, queuedResponseHardBytesMax: 250_000 };
  clock = new SocketClock();
  harness = await startHarness({ methods, limits, clock });
  client = await RawClient.handshake(harness.port, [Setting.INITIAL_WINDOW_SIZE, 0]);
  client.send(...[1, 3, 5, 7, 9].map((id) => unaryRequest(id, "/a.B/C", Buffer.alloc(1))));
  await client.trailers(7);
});

afterEach(async () => {
  client.close();
  await harness.close();
});

async function outwait(): Promise<void> {
  for (let ms = 0; ms <= defaultLimits.stuckReaderMs; ms += 500) clock.advance(500);
  await setImmediate();
}

test("beyond the hard limit a long response fails alone, and a client that reads stays", async () => {
  expect((await client.trailers(7)).get("grpc-message")).toContain("any writes were committed");
  client.send(windowUpdate(1, 1_000));
  await client.waitFor(({ type }) => type === FrameType.DATA);
  await outwait();
  client.send(windowUpdate(9, 1_000));
  expect((await client.trailers(9)).get("grpc-status")).toBe("0");
});

test("a client that reads nothing for long is closed", async () => {
  await outwait();
  expect(await client.goAway()).toMatchObject({ errorCode: ErrorCode.ENHANCE_YOUR_CALM });
});

test.each([
  { streams: 200, queuedMiB: 220, isCongested: false },
  { streams: 200, queuedMiB: 230, isCongested: true },
  { streams: 2_500, queuedMiB: 110, isCongested: true },
  { streams: 50_000, queuedMiB: 60, isCongested: false },
])("$streams streams with $queuedMiB MiB queued: crowded $isCongested", (given) => {
  const sendBudget = new SendBudget({
    sender: { queuedBytes: given.queuedMiB << 20 },
    streams: { size: given.streams },
    context: {
      clock,
      limits: defaultLimits,
      queued: { bytes: given.queuedMiB << 20, heldBytes: 0 },
      stalledReaders: { check: () => false },
    },
    onStuck: () => {},
  });
  expect(sendBudget.isCongested).toBe(given.isCongested);
});
