import { afterEach, expect, test } from "vitest";
import { CLIENT_PREFACE, Flag, FrameType, INITIAL_WINDOW_BYTES } from "../http2/frame.ts";
import { MESSAGE_PREFIX_BYTES } from "../stream/message-reader.ts";
import { type Harness, SocketClock, startHarness } from "../testing/harness.ts";
import {
  dataFrame,
  frame,
  headersFrame,
  RawClient,
  requestFields,
  settingsFrame,
  uint32,
  unaryRequest,
} from "../testing/raw-client.ts";

const SMALL_BYTES = 100_000;
const DISTANT_BYTES = 400_000;
const WIDE_BYTES = 1_600_000;
const SETTINGS_ACK = frame(FrameType.SETTINGS, Flag.ACK, 0);

let harness: Harness;

afterEach(() => harness.close());

/** A client whose handshake takes `handshakeMs` on the server's clock. */
async function connect(handshakeMs: number) {
  const clock = new SocketClock();
  const limits = {
    connectionWindowBytes: SMALL_BYTES,
    distantWindowBytesMax: DISTANT_BYTES,
    wideWindowBytes: WIDE_BYTES,
  };
  harness = await startHarness({ clock, limits });
  const client = await RawClient.open(harness.port);
  client.send(Buffer.from(CLIENT_PREFACE), settingsFrame());
  await client.waitFor((f) => f.type === FrameType.SETTINGS && f.flags === Flag.ACK);
  clock.advance(handshakeMs);
  let id = -1;
  let sentBytes = 0;
  const nextId = () => (id += 2);
  const available = () =>
    client.frames
      .filter((f) => f.type === FrameType.WINDOW_UPDATE && f.streamId === 0)
      .reduce((total, f) => total + f.payload.readUInt32BE(0), INITIAL_WINDOW_BYTES - sentBytes);
  /** Returns once the server has read `frames`; a call without a body takes no window. */
  const send = async (...frames: Buffer[]) => {
    const flags = Flag.END_HEADERS | Flag.END_STREAM;
    client.send(...frames, headersFrame(nextId(), requestFields("/test.Echo/Unary"), flags));
    await client.trailers(id);
  };
  /** Sends all that the window allows, every `periodMs`. @returns the bytes of each round */
  const flood = async (rounds: number, periodMs: number, frameBytes = 2_000) => {
    const body = Buffer.alloc(frameBytes - MESSAGE_PREFIX_BYTES);
    const sent: number[] = [];
    while (sent.length < rounds) {
      clock.advance(periodMs);
      const length = Math.floor(available() / frameBytes);
      const request = () => unaryRequest(nextId(), "/test.Echo/Hang", body);
      await send(...Array.from({ length }, request));
      sentBytes += length * frameBytes;
      sent.push(length * frameBytes);
    }
    return sent;
  };
  await send(SETTINGS_ACK);
  return { clock, nextId, available, send, flood };
}

test("a distant client's window grows up to its bound", async () => {
  const { flood } = await connect(200);
  expect(Math.max(...(await flood(8, 200)))).toBe(DISTANT_BYTES);
});

test("the window shrinks again when the server works it off slowly", async () => {
  const { flood } = await connect(200);
  expect((await flood(6, 200)).at(-1)).toBeGreaterThan(SMALL_BYTES);
  const slow = await flood(6, 5_000);
  expect(slow.slice(-3)).toEqual([SMALL_BYTES, SMALL_BYTES, SMALL_BYTES]);
});

test.each([
  ["near", 5, 5],
  ["distant, at a slow server", 200, 1_000],
  ["held up in its handshake, at a slow server", 10_000, 1_000],
])("the window stays small for a client that is %s", async (_, handshakeMs, periodMs) => {
  const { flood } = await connect(handshakeMs);
  expect(Math.max(...(await flood(15, periodMs)))).toBe(SMALL_BYTES);
});

test("short messages do not grow the window", async () => {
  const { flood } = await connect(200);
  expect(Math.max(...(await flood(6, 200, 500)))).toBe(SMALL_BYTES);
});

test("a second acknowledgement does not make a client distant", async () => {
  const { clock, send, flood } = await connect(0);
  clock.advance(200);
  await send(SETTINGS_ACK);
  expect(Math.max(...(await flood(6, 200)))).toBe(SMALL_BYTES);
});

test("the wide window includes the credit for distance", async () => {
  const { nextId, available, send, flood } = await connect(200);
  await flood(6, 200);
  const id = nextId();
  const prefix = Buffer.concat([Buffer.of(0), uint32(500_000)]);
  await send(headersFrame(id, requestFields("/test.Echo/Unary")), dataFrame(id, prefix));
  expect(available()).toBe(WIDE_BYTES);
});
