import { once } from "node:events";
import { type ClientHttp2Stream, connect, type IncomingHttpHeaders } from "node:http2";
import { join } from "node:path";
import { etcdserverpb } from "@kvorum/api";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, test, vi } from "vitest";
import { type EmbeddedServer, startEmbedded } from "../../embed.ts";

const VALUE_BYTES = 1_000_000;
const VALUES = 12;

const directory = scratchDirectory("stop");

/** Sends one message on a call of its own, and reads nothing of the response. */
function ask(server: EmbeddedServer, path: string, message: Uint8Array) {
  const session = connect(`http://${server.endpoints[0]}`);
  const stream: ClientHttp2Stream = session.request({
    ":method": "POST",
    ":path": path,
    "content-type": "application/grpc",
    te: "trailers",
  });
  for (const source of [session, stream]) source.on("error", () => {});
  const prefix = Buffer.alloc(5);
  prefix.writeUInt32BE(message.length, 1);
  stream.end(Buffer.concat([prefix, message]));
  return { stream, end: () => session.destroy() };
}

async function fill(server: EmbeddedServer): Promise<void> {
  for (let i = 0; i < VALUES; i++) {
    const body = JSON.stringify({
      key: Buffer.from(`k${i}`).toString("base64"),
      value: Buffer.alloc(VALUE_BYTES, i).toString("base64"),
    });
    await fetch(`http://${server.endpoints[0]}/v3/kv/put`, { method: "POST", body });
  }
}

const all = { key: Buffer.from("k"), rangeEnd: Buffer.from("l") };

test.concurrent.each([
  [
    "/etcdserverpb.KV/RangeStream",
    etcdserverpb.RangeRequest.encode({ ...etcdserverpb.RangeRequest.create(), ...all }).finish(),
  ],
  ["/etcdserverpb.Maintenance/Snapshot", new Uint8Array(0)],
])("a member stops while the client of %s does not read", async (path, message) => {
  const dataDir = join(directory, path.replaceAll("/", "-"));
  const server = await startEmbedded({ dataDir, backend: "lmdb" });
  await fill(server);
  const call = ask(server, path, message);
  // What the windows hold has come; the rest waits for a reader.
  await vi.waitUntil(() => call.stream.readableLength >= call.stream.readableHighWaterMark / 2);
  await expect(server.stop().then(() => "stopped")).resolves.toBe("stopped");
  call.end();
});

test.each([
  ["v3lockpb.Lock/Unlock", "0"],
  ["v3electionpb.Election/Resign", "0"],
  ["v3electionpb.Election/Proclaim", "0"],
  ["v3electionpb.Election/Leader", "election: no leader"],
])("a call of %s that has begun before the stop gets a response", async (path, expected) => {
  const server = await startEmbedded({ backend: "memory" });
  const session = connect(`http://${server.endpoints[0]}`);
  const stream = session.request({
    ":method": "POST",
    ":path": `/${path}`,
    "content-type": "application/grpc",
    te: "trailers",
  });
  let outcome = "";
  const note = (headers: IncomingHttpHeaders) => {
    outcome = String(headers["grpc-message"] || headers["grpc-status"]);
  };
  stream.on("response", note).on("trailers", note).resume();
  await once(stream, "ready");
  await new Promise((resolve) => session.ping(resolve));
  const stopped = server.stop();
  await once(session, "goaway");
  // The first field is a name, or a leader's key that holds one.
  const field = [0x0a, 6, 0x0a, 1, 0x6e, 0x12, 1, 0x6b];
  stream.end(Buffer.of(0, 0, 0, 0, field.length, ...field));
  await once(stream, "close");
  session.destroy();
  await stopped;
  expect(outcome).toBe(expected);
});
