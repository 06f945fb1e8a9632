import { once } from "node:events";
import { type ClientHttp2Session, type ClientHttp2Stream, connect, constants } from "node:http2";
import { Client } from "@kvorum/client";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { type ServerProcess, startKvorum } from "../support/processes.ts";
import { grpcFrame } from "../support/raw-grpc.ts";

/** More responses at once than one connection may have queued. */

let node: ServerProcess;
beforeAll(async () => {
  node = await startKvorum("memory");
  const client = new Client({ endpoints: [node.endpoint] });
  for (const key of ["k1", "k2", "k3", "k4"]) await client.kv.put(key, Buffer.alloc(1_000_000));
  await client.kv.put("s", "short");
  await client.kv.put("x/holder", "");
  await client.close();
});
afterAll(() => node.stop());

function range(session: ClientHttp2Session, request: string): ClientHttp2Stream {
  return call(session, "/etcdserverpb.KV/Range", request);
}

function call(session: ClientHttp2Session, path: string, request: string): ClientHttp2Stream {
  const stream = session.request({
    ":method": "POST",
    ":path": path,
    "content-type": "application/grpc",
    te: "trailers",
  });
  return stream.end(grpcFrame(Buffer.from(request)));
}

async function statusOf(stream: ClientHttp2Stream): Promise<string> {
  const [trailers] = await once(stream.resume(), "trailers");
  return trailers["grpc-status"];
}

test.each([
  { what: "ranges", request: "\x0a\x01k\x12\x01l", count: 300 },
  { what: "reads of one long value", request: "\x0a\x02k1", count: 1_200 },
])("$what wait for room, beside short reads, and none is refused", async ({ request, count }) => {
  const session = connect(`http://${node.endpoint}`, { peerMaxConcurrentStreams: 10_000 });
  onTestFinished(() => session.destroy());
  const streams = Array.from({ length: count }, () => range(session, request));
  const failures: unknown[] = [];
  for (const stream of streams) stream.on("error", (error) => failures.push(error));
  expect(await statusOf(range(session, "\x0a\x01s"))).toBe("0");
  // To take them all would be more than a gigabyte.
  for (const stream of streams.slice(0, -2)) stream.close(constants.NGHTTP2_CANCEL);
  expect(await Promise.all(streams.slice(-2).map(statusOf))).toEqual(["0", "0"]);
  expect(failures).toEqual([]);
});

test("a connection without room does not hold up the queue of a lock", async () => {
  const session = connect(`http://${node.endpoint}`);
  onTestFinished(() => session.destroy());
  for (let i = 0; i < 80; i++) range(session, "\x0a\x01k\x12\x01l").on("error", () => {});
  expect(await statusOf(range(session, "\x0a\x01s"))).toBe("0");
  const locked = statusOf(call(session, "/v3lockpb.Lock/Lock", "\x0a\x01x"));
  const other = new Client({ endpoints: [node.endpoint] });
  onTestFinished(() => other.close());
  await expect.poll(async () => (await other.kv.get("x/", { prefix: true })).count).toBe(2);
  await other.kv.delete("x/holder");
  expect(await locked).toBe("0");
});
