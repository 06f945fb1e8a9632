import { expect, onTestFinished, test, vi } from "vitest";
import { Flag, FrameType, Setting } from "../../http2/frame.ts";
import { defaultLimits, type TransportLimits, uploads } from "../../limits.ts";
import { SocketClock, startHarness } from "../../testing/harness.ts";
import {
  dataFrame,
  frame,
  headersFrame,
  RawClient,
  requestFields,
  uint32,
  unaryRequest,
} from "../../testing/raw-client.ts";

const BYTES = 100_000;
const FIRST = 65_536;
const FULL = defaultLimits.streamWindowBytes;

async function serve(limits: Partial<TransportLimits>, connectionFraction = 100) {
  const share = vi.spyOn(uploads, "connectionFraction", "get").mockReturnValue(connectionFraction);
  onTestFinished(() => share.mockRestore());
  const clock = new SocketClock();
  const harness = await startHarness({ clock, limits });
  onTestFinished(() => harness.close());
  const connect = async () => uploaderOf(await RawClient.handshake(harness.port));
  return { clock, harness, connect };
}

function uploaderOf(client: RawClient) {
  const ids: number[] = [];
  let lastId = -1;
  /** Ends with a small request, which shows that those are served all along. */
  const send = async (...frames: Buffer[]) => {
    lastId += 2;
    client.send(...frames, unaryRequest(lastId, "/test.Echo/Unary", Buffer.alloc(1)));
    expect((await client.trailers(lastId)).get("grpc-status")).toBe("0");
  };
  const framesOf = async (type: number) => {
    await send();
    return client.frames.filter((each) => each.type === type && each.flags === 0);
  };
  return {
    async begin(count: number) {
      for (let i = 0; i < count; i++) {
        lastId += 2;
        ids.push(lastId);
        const prefix = dataFrame(lastId, Buffer.concat([Buffer.of(0), uint32(BYTES)]));
        await send(headersFrame(lastId, requestFields("/test.Echo/Hang")), prefix);
      }
    },
    complete(nth: number) {
      const tenths = Array(10).fill(dataFrame(ids[nth]!, Buffer.alloc(BYTES / 10)));
      return send(...tenths, dataFrame(ids[nth]!, Buffer.alloc(0), Flag.END_STREAM));
    },
    cancel: (nth: number) => send(frame(FrameType.RST_STREAM, 0, ids[nth]!, uint32(8))),
    trickle: (nth: number) => send(dataFrame(ids[nth]!, Buffer.alloc(1))),
    close: () => client.close(),
    async admitted() {
      const updates = await framesOf(FrameType.WINDOW_UPDATE);
      return updates.map(({ streamId }) => ids.indexOf(streamId)).filter((nth) => nth >= 0);
    },
    async initialWindows() {
      return (await framesOf(FrameType.SETTINGS))
        .filter(({ payload }) => payload.readUInt16BE(0) === Setting.INITIAL_WINDOW_SIZE)
        .map(({ payload }) => payload.readUInt32BE(2));
    },
  };
}

test("uploads count until their calls end, and connections take turns", async () => {
  const { connect } = await serve({ uploadsBytesMax: 2 * BYTES });
  const [bulk, other] = [await connect(), await connect()];
  await bulk.begin(6);
  await other.begin(1);
  await bulk.complete(0);
  await bulk.cancel(2);
  expect([await bulk.admitted(), await other.admitted()]).toEqual([[0, 1], []]);
  await bulk.cancel(0);
  await bulk.cancel(1);
  expect([await bulk.admitted(), await other.admitted()]).toEqual([[0, 1, 3], [0]]);
});

test("a slow connection gets only its part of the budget, and a silent upload loses its slot", async () => {
  const { connect, clock } = await serve({ uploadsBytesMax: 8 * BYTES }, 1 / 4);
  const [slow, other] = [await connect(), await connect()];
  await slow.begin(9);
  await other.begin(1);
  await slow.complete(0);
  for (let step = 0; step < uploads.silentStepsMax; step++) {
    await slow.trickle(1);
    clock.advance(uploads.stepMs);
  }
  expect([await slow.admitted(), await other.admitted()]).toEqual([[0, 1, 2], [0]]);
  await slow.trickle(1);
  clock.advance(uploads.stepMs);
  expect(await slow.admitted()).toEqual([0, 1, 2, 3]);
});

test("a stalled connection soon lets more uploads be admitted, within the budget", async () => {
  const { connect, clock } = await serve({ uploadsBytesMax: 8 * BYTES }, 1 / 4);
  const blocked = await connect();
  await blocked.begin(20);
  for (const count of [4, 6, 8, 9]) {
    clock.advance(uploads.blockedSteps * uploads.stepMs);
    expect(await blocked.admitted()).toHaveLength(count);
  }
});

test("the queue moves on behind long calls, which later stop counting", async () => {
  const { connect, clock } = await serve({ uploadsBytesMax: 3 * BYTES });
  const [lasting, other] = [await connect(), await connect()];
  await lasting.begin(3);
  for (const nth of [0, 1, 2]) await lasting.complete(nth);
  await other.begin(20);
  clock.advance(16 * uploads.stepMs);
  expect(await other.admitted()).toHaveLength(15);
  clock.advance(2 * uploads.claimMs);
  await other.begin(4);
  expect(await other.admitted()).toHaveLength(23);
});

test("windows stay narrow from when the queue is long until it is empty", async () => {
  const { connect } = await serve({ uploadsBytesMax: BYTES });
  const client = await connect();
  await client.begin(1 + uploads.longQueueUploads);
  for (let nth = 0; nth < uploads.longQueueUploads; nth++) {
    expect(await client.initialWindows()).toEqual([FIRST, FULL, FIRST, uploads.narrowWindowBytes]);
    await client.cancel(nth);
  }
  expect((await client.initialWindows()).at(-1)).toBe(FIRST);
});

test("an upload that arrives unadmitted counts, too", async () => {
  const { connect } = await serve({ uploadsBytesMax: BYTES });
  const client = await connect();
  await client.begin(3);
  await client.complete(1);
  await client.cancel(0);
  expect(await client.admitted()).toEqual([0]);
  await client.cancel(1);
  expect(await client.admitted()).toEqual([0, 2]);
});

test("a closed connection frees its budget, its head start and its timers", async () => {
  const { connect, clock, harness } = await serve({ uploadsBytesMax: BYTES });
  const [holder, waiter, next] = [await connect(), await connect(), await connect()];
  await holder.begin(1);
  await waiter.begin(3);
  waiter.close();
  holder.close();
  await expect.poll(() => harness.server.stat().connections).toBe(1);
  await next.begin(1);
  expect(await next.initialWindows()).toEqual([FIRST, FULL]);
  await next.begin(1);
  harness.server.close();
  expect(clock.nextDueMs()).toBeUndefined();
});

test("a head start passes on when it lies idle, and is withdrawn for a while by a wait", async () => {
  const { connect, clock } = await serve({ uploadsBytesMax: 2 * BYTES });
  const [first, second] = [await connect(), await connect()];
  await first.begin(1);
  await second.begin(1);
  expect(await second.initialWindows()).toEqual([FIRST]);
  clock.advance(uploads.calmMs);
  await second.begin(3);
  expect(await first.initialWindows()).toEqual([FIRST, FULL, FIRST]);
  for (const nth of [1, 2, 3]) await second.cancel(nth);
  await second.begin(1);
  expect(await second.initialWindows()).toEqual([FIRST, FULL, FIRST]);
});
