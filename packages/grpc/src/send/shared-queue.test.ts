import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { Setting } from "../http2/frame.ts";
import { defaultLimits } from "../limits.ts";
import { type Harness, startHarness } from "../testing/harness.ts";
import { RawClient, unaryRequest, windowUpdate } from "../testing/raw-client.ts";
import type { Method, UnaryCall } from "../types.ts";

const MIB = 1024 ** 2;
let harness: Harness;
let calls: UnaryCall[];

beforeEach(async () => {
  calls = [];
  const handle = (call: UnaryCall) => void calls.push(call);
  const methods = new Map<string, Method>([["/a.B/C", { kind: "unary", handle }]]);
  const limits = { sharedQueueBytes: 16 * MIB, queuedResponseSoftBytesMax: 10 * MIB };
  harness = await startHarness({ methods, limits });
});
afterEach(() => harness.close());

/** A connection with two calls, whose client takes nothing yet. */
async function stalled() {
  const client = await RawClient.handshake(harness.port, [Setting.INITIAL_WINDOW_SIZE, 0]);
  client.send(...[1, 3].map((id) => unaryRequest(id, "/a.B/C", Buffer.alloc(1))));
  await vi.waitUntil(() => calls.length === 2);
  const [first, second] = calls.splice(0) as [UnaryCall, UnaryCall];
  return { client, first, second, sendBuffer: first.peer.sendBuffer! };
}

test.each(["reads", "leaves"])("portions are short until a slow client %s", async (end) => {
  const [slow, busy, idle] = [await stalled(), await stalled(), await stalled()];
  const seen = () =>
    [busy, idle].map(({ second, sendBuffer }) => [second.allowanceBytes, sendBuffer.isCongested]);
  busy.first.respond(Buffer.alloc(MIB));
  const before = seen();
  expect(busy.second.allowanceBytes).toBeGreaterThan(defaultLimits.ownQueueBytes);
  slow.first.respond(Buffer.alloc(16 * MIB));
  expect(seen()).toEqual([
    [defaultLimits.allowanceBytesMin, true],
    [defaultLimits.ownQueueBytes, false],
  ]);
  expect(busy.sendBuffer.isShort).toBe(false);
  if (end === "leaves") slow.client.close();
  else slow.client.send(windowUpdate(0, 17 * MIB), windowUpdate(1, 17 * MIB));
  await vi.waitFor(() => expect(seen()).toEqual(before));
});

test("chunked responses take their budget once, from their start to their end", async () => {
  const { client, first, second, sendBuffer } = await stalled();
  second.respondInPieces!(100 * MIB).writePieces([Buffer.alloc(7 * MIB)]);
  expect(sendBuffer.isShort).toBe(false);
  first.respondInPieces!(3 * MIB);
  expect([sendBuffer.isShort, sendBuffer.isFull]).toEqual([true, false]);
  const isFree = new Promise<void>((resolve) => sendBuffer.whenFree(resolve));
  first.fail(14, "ended early");
  client.send(windowUpdate(1, 100));
  await isFree;
  expect(sendBuffer.isShort).toBe(false);
});
