import { once } from "node:events";
import { connect } from "node:http2";
import { setImmediate } from "node:timers/promises";
import { Client, credentials } from "@grpc/grpc-js";
import { expect, onTestFinished, test } from "vitest";
import type { Http2Exchange } from "../../http2-exchange.ts";
import { type Harness, SocketClock, startHarness } from "../../testing/harness.ts";
import { grpcMessage, requestFields } from "../../testing/raw-client.ts";

const MIB = 1 << 20;
const same = (bytes: Buffer) => bytes;

async function echoOf() {
  const harness = await startHarness({
    limits: { uploadsBytesMax: 2 * MIB, wideWindowBytes: 2 * MIB },
  });
  const client = new Client(`127.0.0.1:${harness.port}`, credentials.createInsecure());
  onTestFinished(() => {
    client.close();
    return harness.close();
  });
  return (request: Buffer) =>
    new Promise((resolve) =>
      client.makeUnaryRequest("/test.Echo/Unary", same, same, request, (error, response) =>
        resolve(error?.message ?? response?.equals(request)),
      ),
    );
}

function sessionOf(harness: Harness) {
  const session = connect(`http://127.0.0.1:${harness.port}`, { maxSessionMemory: 100 });
  onTestFinished(async () => {
    // Node has corrupted its memory when a stream was reset within a read: nodejs/node#64113.
    await setImmediate();
    session.destroy();
    await harness.close();
  });
  return session;
}

test("grpc-js completes its uploads when its head start is withdrawn beneath them", async () => {
  const echo = await echoOf();
  expect(await echo(Buffer.alloc(MIB))).toBe(true);
  const calls = Array.from({ length: 80 }, (_, i) => echo(Buffer.alloc(60_000 + i * 20_000, i)));
  expect(new Set(await Promise.all(calls))).toEqual(new Set([true]));
});

test("no length near the first window leaves a request stuck", async () => {
  const echo = await echoOf();
  const lengths = [65_015, 65_525].flatMap((from) =>
    Array.from({ length: 15 }, (_, i) => from + i),
  );
  const calls = [...lengths, ...lengths, ...lengths].map((length) => echo(Buffer.alloc(length)));
  expect(new Set(await Promise.all(calls))).toEqual(new Set([true]));
});

test.each([{}, { "content-length": 2 * MIB }])(
  "plain requests with %o take turns",
  async (fields) => {
    const kept: Http2Exchange[] = [];
    const harness = await startHarness({
      clock: new SocketClock(),
      limits: { uploadsBytesMax: MIB },
      onHttp2Request: (exchange) => kept.push(exchange),
    });
    const session = sessionOf(harness);
    for (let i = 0; i < 4; i++)
      session.request({ ":method": "POST", ...fields }).end(Buffer.alloc(2 * MIB));
    for (let i = 0; i < 4; i++) {
      await expect.poll(() => kept.length).toBeGreaterThan(i);
      await new Promise((resolve) => session.ping(resolve));
      expect(kept.map(({ body }) => body.length)).toEqual(Array(i + 1).fill(2 * MIB));
      kept[i]!.begin(200, []);
      kept[i]!.end();
    }
  },
);

test("streams and short requests go on through narrow windows", async () => {
  const harness = await startHarness({ clock: new SocketClock(), limits: { uploadsBytesMax: 1 } });
  const session = sessionOf(harness);
  const open = (name: string) =>
    session.request(Object.fromEntries(requestFields(`/test.Echo/${name}`)));
  const message = grpcMessage(Buffer.alloc(10_000, 1));
  const stream = open("Bidi");
  stream.write(message);
  await once(stream, "response");
  for (let i = 0; i < 12; i++) open("Hang").end(grpcMessage(Buffer.alloc(2 * MIB)));
  await expect.poll(() => session.remoteSettings.initialWindowSize).toBe(4_096);
  expect(Buffer.concat(await open("Unary").end(message).toArray()).length).toBe(message.length);
  expect(Buffer.concat(await stream.end(message).toArray()).length).toBe(2 * message.length);
});
