import type { Socket } from "node:net";
import { afterEach, expect, it } from "vitest";
import { Setting } from "./http2/frame.ts";
import { defaultLimits } from "./limits.ts";
import { type Harness, startHarness } from "./testing/harness.ts";
import {
  grpcMessage,
  headersFrame,
  RawClient,
  requestFields,
  windowUpdate,
} from "./testing/raw-client.ts";
import type { Method, StreamCall } from "./types.ts";

const WIDE_BYTES = 1 << 26;
const { feedHighBytes, streamHighBytes } = defaultLimits;

let harness: Harness;
let client: RawClient;
afterEach(async () => {
  client.close();
  await harness.close();
});

const small = grpcMessage(Buffer.alloc(4_000, 1));
const large = Buffer.alloc(20_000, 2);

/** The ways in which a watch writes; each says whether it may go on. */
const WRITES = {
  large: (call: StreamCall) => call.writeParts([large]),
  small(call: StreamCall) {
    const space = call.openFrame(small.length);
    if (space === undefined) return call.writeFramed(small, small.length, 1);
    space.bytes.set(small, space.start);
    return call.closeFrame(small.length, 1);
  },
  mixed: (call: StreamCall): boolean => WRITES.large(call) && WRITES.small(call),
};

interface Asked {
  readonly write: (call: StreamCall) => boolean;
  readonly isFeed?: boolean;
  readonly streamBytes?: number;
  readonly connectionBytes?: number;
}

/** Bytes that a stream sends until it is asked to wait, and those that its first flush leaves. */
async function firstTurn(asked: Asked): Promise<{ sentBytes: number; leftBytes: number }> {
  const { write, isFeed = true, streamBytes = WIDE_BYTES, connectionBytes = WIDE_BYTES } = asked;
  let leftBytes = 0;
  const open = (call: StreamCall): void => {
    call.isFeed = isFeed;
    while (write(call));
    setImmediate(() => {
      leftBytes = call.queuedBytes;
      call.end();
      client.send(windowUpdate(0, WIDE_BYTES), windowUpdate(1, WIDE_BYTES));
    });
  };
  const methods = new Map<string, Method>([["/a.B/C", { kind: "stream", open }]]);
  harness = await startHarness({ methods });
  client = await RawClient.handshake(harness.port, [Setting.INITIAL_WINDOW_SIZE, streamBytes]);
  client.send(windowUpdate(0, connectionBytes), headersFrame(1, requestFields("/a.B/C")));
  expect((await client.trailers(1)).get("grpc-status")).toBe("0");
  return { sentBytes: client.body(1).length, leftBytes };
}

it.each(Object.entries(WRITES))("a feed sends %s messages up to its bound", async (_, write) => {
  const { sentBytes, leftBytes } = await firstTurn({ write });
  expect(Math.abs(sentBytes - feedHighBytes)).toBeLessThan(2 * large.length);
  expect(leftBytes).toBeLessThan(2 * large.length);
});

it.each([
  ["is no feed", { isFeed: false }],
  ["has a narrow window", { streamBytes: 1_000 }],
  ["is of a connection with a narrow window", { connectionBytes: 1 }],
])("a stream that %s waits early", async (_, asked) => {
  const { sentBytes } = await firstTurn({ write: WRITES.mixed, ...asked });
  expect(sentBytes).toBeLessThan(streamHighBytes + 2 * large.length);
});

it("a stream that waits for the output goes on beside a download that keeps the socket full", async () => {
  const DOWNLOAD_BYTES = 16 << 20;
  let leftAtDrain: number | undefined;
  let download: StreamCall;
  const watch = (call: StreamCall): void => {
    while (WRITES.small(call));
    call.onDrain = () => {
      leftAtDrain ??= download.queuedBytes;
      call.end();
    };
  };
  const open = (call: StreamCall): void => {
    download = call;
    call.write(Buffer.alloc(DOWNLOAD_BYTES));
    call.end();
  };
  const methods = new Map<string, Method>([
    ["/a.B/Watch", { kind: "stream", open: watch }],
    ["/a.B/Download", { kind: "stream", open }],
  ]);
  harness = await startHarness({ methods });
  // A slow link: each write ends in a later turn.
  harness.listener.prependListener("connection", (socket: Socket) => {
    const writev = socket._writev!.bind(socket);
    socket._writev = (chunks, done) => writev(chunks, () => setImmediate(done));
    socket._write = (chunk, encoding, done) => socket._writev!([{ chunk, encoding }], done);
  });
  client = await RawClient.handshake(harness.port, [Setting.INITIAL_WINDOW_SIZE, WIDE_BYTES]);
  client.send(
    windowUpdate(0, WIDE_BYTES),
    headersFrame(1, requestFields("/a.B/Watch")),
    headersFrame(3, requestFields("/a.B/Download")),
  );
  await Promise.all([client.trailers(1), client.trailers(3)]);
  expect(leftAtDrain).toBeGreaterThan(DOWNLOAD_BYTES / 2);
});
