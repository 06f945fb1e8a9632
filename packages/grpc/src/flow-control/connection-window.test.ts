import { afterEach, expect, test } from "vitest";
import { Flag, FrameType } from "../http2/frame.ts";
import { type Harness, startHarness } from "../testing/harness.ts";
import {
  dataFrame,
  grpcMessage,
  headersFrame,
  RawClient,
  requestFields,
  uint32,
  unaryRequest,
} from "../testing/raw-client.ts";

let harness: Harness;

afterEach(() => harness.close());

test("the window is widened once, for a client that sends large messages", async () => {
  harness = await startHarness({
    limits: {
      connectionWindowBytes: 100_000,
      wideWindowBytes: 1_000_000,
      windowUpdateIntervalMs: 1e9,
    },
  });
  const client = await RawClient.handshake(harness.port);
  const granted = () =>
    client.frames
      .filter((f) => f.type === FrameType.WINDOW_UPDATE && f.streamId === 0)
      .reduce((total, f) => total + f.payload.readUInt32BE(0), 65_535);
  const hasResponse = async (id: number) => {
    client.send(unaryRequest(id, "/test.Echo/Unary", Buffer.alloc(1_000)));
    await client.trailers(id);
  };
  await hasResponse(1);
  expect(granted()).toBe(100_000);
  for (const id of [3, 5]) {
    const beginning = Buffer.concat([grpcMessage(Buffer.alloc(0)).subarray(0, 1), uint32(500_000)]);
    client.send(headersFrame(id, requestFields("/test.Echo/Unary")), dataFrame(id, beginning));
  }
  await hasResponse(7);
  expect(granted()).toBe(1_000_000);
  client.send(dataFrame(3, Buffer.alloc(0), Flag.END_STREAM));
  client.close();
});

test("a client that sends a large message slowly hears from the server meanwhile", async () => {
  harness = await startHarness({ limits: { windowUpdateIntervalMs: 0 } });
  const client = await RawClient.handshake(harness.port);
  const beginning = Buffer.concat([Buffer.of(0), uint32(500_000)]);
  client.send(headersFrame(1, requestFields("/test.Echo/Unary")), dataFrame(1, beginning));
  client.send(dataFrame(1, Buffer.alloc(1_000)));
  client.send(unaryRequest(3, "/test.Echo/Unary", Buffer.alloc(0)));
  await client.trailers(3);
  const updates = client.frames.filter(({ type }) => type === FrameType.WINDOW_UPDATE);
  expect(updates.map(({ payload }) => payload.readUInt32BE(0))).toContain(1_005);
  client.close();
});
