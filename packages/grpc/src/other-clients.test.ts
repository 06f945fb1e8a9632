import { expect, it, onTestFinished } from "vitest";
import { Flag, FrameType } from "./http2/frame.ts";
import { ErrorCode } from "./http2/http2-error.ts";
import { startHarness } from "./testing/harness.ts";
import {
  dataFrame,
  frame,
  grpcMessage,
  headersFrame,
  RawClient,
  requestFields,
  uint32,
  unaryRequest,
  windowUpdate,
} from "./testing/raw-client.ts";

/** Habits of clients other than grpc-go and grpc-js, which the defences must bear. */

const UNARY = "/test.Echo/Unary";

const callOfCCore = (id: number): Buffer[] => [
  headersFrame(id, requestFields(UNARY)),
  windowUpdate(id, 5),
  dataFrame(id, grpcMessage(Buffer.alloc(1)), Flag.END_STREAM),
  windowUpdate(0, 6),
];

it.each([
  [
    "a tiny WINDOW_UPDATE with each call",
    Array.from({ length: 60 }, (_, i) => callOfCCore(2 * i + 1)).flat(),
    {},
  ],
  [
    "a reset of a call that was never sent",
    [frame(FrameType.RST_STREAM, 0, 3, uint32(ErrorCode.CANCEL))],
    {},
  ],
  [
    "pings without a call, where the connection serves plain HTTP, too",
    Array(10).fill(frame(FrameType.PING, 0, 0, Buffer.alloc(8))),
    { onHttp2Request: () => {} },
  ],
])("the connection goes on after %s", async (_habit, frames, options) => {
  const harness = await startHarness({ limits: { idleFrameBurst: 50 }, ...options });
  onTestFinished(() => harness.close());
  const client = await RawClient.handshake(harness.port);
  onTestFinished(() => client.close());
  client.send(...frames, unaryRequest(1_001, UNARY, Buffer.alloc(1)));
  expect((await client.trailers(1_001)).get("grpc-status")).toBe("0");
});
