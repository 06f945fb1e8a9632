import { expect, it, onTestFinished } from "vitest";
import { Flag, FrameType } from "../http2/frame.ts";
import { encodeFields } from "../http2/hpack/encoder.ts";
import { startHarness } from "../testing/harness.ts";
import {
  dataFrame,
  frame,
  grpcMessage,
  headersFrame,
  RawClient,
  requestFields,
} from "../testing/raw-client.ts";
import type { Method, UnaryCall } from "../types.ts";

it("a waiting call holds none of the buffer that its request was read into", async () => {
  let waiting: UnaryCall | undefined;
  const wait: Method = {
    kind: "unary",
    handle: (call) => {
      waiting = call;
    },
  };
  const harness = await startHarness({ methods: new Map([["/test/Wait", wait]]) });
  const client = await RawClient.handshake(harness.port);
  onTestFinished(() => {
    client.close();
    return harness.close();
  });
  client.send(
    frame(FrameType.HEADERS, Flag.END_HEADERS, 1, encodeFields(requestFields("/test/Wait"))),
    dataFrame(1, grpcMessage(Buffer.from("request")), Flag.END_STREAM),
  );
  await expect.poll(() => waiting !== undefined).toBe(true);
  expect(Object.values(waiting!).filter((field) => field instanceof Uint8Array)).toEqual([]);
});

it.each([50_000, 100_000])(
  "refuses no request of %i bytes for memory it reserved",
  async (bytes) => {
    // Their beginnings fit, but not the whole requests.
    const harness = await startHarness({ limits: { heldReceiveBytesMax: 600_000 } });
    const client = await RawClient.handshake(harness.port);
    onTestFinished(() => {
      client.close();
      return harness.close();
    });
    const message = grpcMessage(Buffer.alloc(bytes));
    const ids = Array.from({ length: 20 }, (_, i) => 2 * i + 1);
    for (const id of ids) {
      client.send(
        headersFrame(id, requestFields("/test.Echo/Unary")),
        dataFrame(id, message.subarray(0, 16_000)),
      );
    }
    for (const id of ids) client.send(dataFrame(id, Buffer.alloc(0), Flag.END_STREAM));
    for (const id of ids)
      expect((await client.trailers(id)).get("grpc-message")).toBe("unexpected EOF");
  },
);
