import { type ClientHttp2Stream, connect } from "node:http2";
import { Client } from "@kvorum/client";
import { transportLimits } from "@kvorum/grpc";
import { BufferedBackend } from "@kvorum/mvcc";
import { onTestFinished, vi } from "vitest";
import { startEmbedded } from "../../../embed.ts";

interface CrampedMember {
  /** Calls a method of KV with a message below 256 bytes. All calls share one connection. */
  send(method: string, message: Uint8Array): ClientHttp2Stream;
  /** How many records have been read from the engine. */
  reads(): number;
}

/**
 * Starts a member with little room for responses and no cache to speak of; it stops with the test.
 * Each key's value is filled with the key's index.
 */
export async function startCrampedMember(
  keys: readonly (string | Buffer)[],
  valueBytes: number,
): Promise<CrampedMember> {
  vi.spyOn(transportLimits, "sharedQueueBytes", "get").mockReturnValue(1_000_000);
  onTestFinished(() => void vi.restoreAllMocks());
  const server = await startEmbedded({ backend: "memory", flags: { "cache-bytes": 1_000 } });
  const client = new Client({ endpoints: server.endpoints });
  const session = connect(`http://${server.endpoints[0]}`);
  onTestFinished(() => {
    client.close();
    session.close();
    return server.stop();
  });
  for (const [i, key] of keys.entries()) await client.kv.put(key, Buffer.alloc(valueBytes, i));
  // That commits all.
  await client.kv.compact(keys.length, { physical: true });
  const { mock } = vi.spyOn(BufferedBackend.prototype, "engineRecord");
  return {
    send(method, message) {
      const stream = session.request({
        ":method": "POST",
        ":path": `/etcdserverpb.KV/${method}`,
        "content-type": "application/grpc",
        te: "trailers",
      });
      return stream.end(Buffer.from([0, 0, 0, 0, message.length, ...message]));
    },
    reads: () => mock.calls.length,
  };
}
