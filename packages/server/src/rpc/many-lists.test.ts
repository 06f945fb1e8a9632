import { once } from "node:events";
import { connect } from "node:http2";
import { etcdserverpb } from "@kvorum/api";
import { Client } from "@kvorum/client";
import { transportLimits } from "@kvorum/grpc";
import { BufferedBackend } from "@kvorum/mvcc";
import { expect, onTestFinished, test, vi } from "vitest";
import { startEmbedded } from "../embed.js";

const { RangeRequest, TxnRequest } = etcdserverpb;
const [KEYS, VALUE_BYTES, LISTS] = [300, 20_000, 24];
const value = RangeRequest.fromPartial({ key: Buffer.from("k"), rangeEnd: Buffer.from("l") });
const success = [{ request: { $case: "requestRange", value } } as const];

test.each([
  ["Range", RangeRequest.encode(value).finish()],
  ["RangeStream", RangeRequest.encode(value).finish()],
  ["Txn", TxnRequest.encode(TxnRequest.fromPartial({ success })).finish()],
])("while many replies wait, a %s is read little ahead of its client", async (method, message) => {
  vi.spyOn(transportLimits, "sharedQueueBytes", "get").mockReturnValue(1_000_000);
  onTestFinished(() => void vi.restoreAllMocks());
  const server = await startEmbedded({ backend: "memory", flags: { "cache-bytes": 1_000 } });
  const client = new Client({ endpoints: server.endpoints });
  const session = connect(`http://${server.endpoints[0]}`);
  onTestFinished(() => {
    client.close();
    session.destroy();
    return server.stop();
  });
  for (let i = 0; i < KEYS; i++) await client.kv.put(`k${i}`, Buffer.alloc(VALUE_BYTES, i));
  // That commits all.
  await client.kv.compact(KEYS, { physical: true });
  const reads = vi.spyOn(BufferedBackend.prototype, "engineRecord");
  let [takenBytes, aheadBytesMax] = [0, 0];
  const take = (part: Buffer): void => {
    aheadBytesMax = Math.max(aheadBytesMax, reads.mock.calls.length * VALUE_BYTES - takenBytes);
    takenBytes += part.length;
  };
  const lists = Array.from({ length: LISTS }, async () => {
    const stream = session.request({
      ...{ ":method": "POST", ":path": `/etcdserverpb.KV/${method}` },
      ...{ "content-type": "application/grpc", te: "trailers" },
    });
    stream.on("data", take).end(Buffer.from([0, 0, 0, 0, message.length, ...message]));
    const [[trailers]] = await Promise.all([once(stream, "trailers"), once(stream, "end")]);
    return trailers["grpc-status"];
  });
  expect(await Promise.all(lists)).toEqual(Array(LISTS).fill("0"));
  expect([reads.mock.calls.length, Math.floor(takenBytes / LISTS / VALUE_BYTES)]).toEqual([
    LISTS * KEYS,
    KEYS,
  ]);
  expect(aheadBytesMax).toBeLessThan(LISTS * 300_000);
});
