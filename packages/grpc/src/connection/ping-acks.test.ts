import { afterEach, expect, test } from "vitest";
import { Flag, FrameType } from "../http2/frame.ts";
import { defaultLimits } from "../limits.ts";
import { type Harness, SocketClock, startHarness } from "../testing/harness.ts";
import {
  dataFrame,
  frame,
  grpcMessage,
  headersFrame,
  RawClient,
  requestFields,
  unaryRequest,
} from "../testing/raw-client.ts";

const UNARY = "/test.Echo/Unary";
const MEASURING = frame(FrameType.PING, 0, 0, Buffer.from([2, 4, 16, 16, 9, 14, 7, 7]));
const OTHER = frame(FrameType.PING, 0, 0, Buffer.alloc(8, 1));

let harness: Harness;

afterEach(() => harness.close());

/** A client whose first measuring ping was acknowledged, and whose second one has arrived. */
async function withResponseOwed() {
  const clock = new SocketClock();
  harness = await startHarness({ clock });
  const client = await RawClient.handshake(harness.port);
  let streamId = -1;
  /** Its response proves that all before it was read and acknowledged. */
  const call = async (...before: Buffer[]): Promise<void> => {
    streamId += 2;
    client.send(...before, unaryRequest(streamId, UNARY, Buffer.alloc(1)));
    await client.trailers(streamId);
  };
  const acks = (): number[] =>
    client.frames.filter(({ type }) => type === FrameType.PING).map(({ payload }) => payload[0]!);
  await call();
  await call(MEASURING);
  await call(MEASURING);
  expect(acks()).toEqual([2]);
  return { clock, client, call, acks };
}

test("a measuring ping is acknowledged when the last ack is old enough", async () => {
  const { clock, call, acks } = await withResponseOwed();
  clock.advance(defaultLimits.measuringPingIntervalMs - 1);
  await call();
  expect(acks()).toEqual([2]);
  clock.advance(1);
  await call();
  expect(acks()).toEqual([2, 2]);
  clock.advance(defaultLimits.measuringPingIntervalMs);
  await call(MEASURING);
  expect(acks()).toEqual([2, 2, 2]);
});

test("any other ping is acknowledged at once, behind the ack that was owed", async () => {
  const { call, acks } = await withResponseOwed();
  await call(OTHER);
  await call(OTHER);
  expect(acks()).toEqual([2, 2, 1, 1]);
});

test("a client that does not wait for its ack gets one for each ping", async () => {
  const { call, acks } = await withResponseOwed();
  await call(MEASURING);
  expect(acks()).toEqual([2, 2, 2]);
});

test("no ack waits while a response does, which wider windows would let through", async () => {
  const { client, acks } = await withResponseOwed();
  // Its echo is longer than the first window of 65,535 bytes.
  const body = grpcMessage(Buffer.alloc(80_000));
  client.send(headersFrame(101, requestFields(UNARY)));
  for (let at = 0; at < body.length; at += 16_000) {
    const flags = at + 16_000 >= body.length ? Flag.END_STREAM : 0;
    client.send(dataFrame(101, body.subarray(at, at + 16_000), flags));
  }
  await client.waitFor(() => acks().length === 2);
  client.send(MEASURING);
  await client.waitFor(() => acks().length === 3);
  expect(acks()).toEqual([2, 2, 2]);
});

test("a connection that ends leaves no timer behind", async () => {
  const { clock } = await withResponseOwed();
  await harness.close();
  expect(clock.nextDueMs()).toBeUndefined();
});
