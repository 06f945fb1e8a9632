import { expect, it, onTestFinished } from "vitest";
import { startHarness } from "../testing/harness.ts";
import { headersFrame, RawClient, requestFields, windowUpdate } from "../testing/raw-client.ts";
import type { Method, StreamCall } from "../types.ts";

/** A client that has called a method of which at most 500,000 bytes may be queued. */
async function call(open: (call: StreamCall) => void): Promise<RawClient> {
  const methods = new Map<string, Method>([["/a.B/C", { kind: "stream", open }]]);
  const harness = await startHarness({ methods, streamQueueBytesMax: 500_000 });
  onTestFinished(() => harness.close());
  const client = await RawClient.handshake(harness.port);
  onTestFinished(() => client.close());
  client.send(headersFrame(1, requestFields("/a.B/C")));
  return client;
}

it("fails a stream whose sender ignores a slow client, and tells the sender", async () => {
  let cancels = 0;
  const client = await call((stream) => {
    stream.onCancel = () => cancels++;
    for (let i = 0; i < 100; i++) stream.write(Buffer.alloc(20_000));
  });
  expect((await client.trailers(1)).get("grpc-status")).toBe("8");
  expect(client.body(1).length).toBeLessThan(100_000);
  expect(cancels).toBe(1);
});

it("takes a message above the bound from a sender that was not asked to wait", async () => {
  const client = await call((stream) => {
    // Too long for one frame, so it is queued.
    if (stream.write(Buffer.alloc(20_000))) stream.write(Buffer.alloc(600_000));
    stream.end();
  });
  client.send(windowUpdate(0, 1 << 20), windowUpdate(1, 1 << 20));
  expect((await client.trailers(1)).get("grpc-status")).toBe("0");
  expect(client.body(1).length).toBe(620_010);
});
