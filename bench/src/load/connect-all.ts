import { nodeClock } from "@kvorum/base/node";
import { ClientConnection } from "../wire/connection.ts";
import type { LoadOptions } from "./load-options.ts";

/**
 * The most connections being opened at once. A server allows a few seconds for each handshake, and
 * with thousands at once this process would take longer than that for its side of them.
 */
const CONNECTING_MAX = 100;

/** Connects `count` times, to the endpoints in turn. @throws BenchError; nothing is open then */
export async function connectAll(
  options: Pick<
    LoadOptions,
    "endpoints" | "tls" | "token" | "followsGoaway" | "silenceMsMax" | "connections"
  >,
  count = options.connections,
): Promise<ClientConnection[]> {
  const { endpoints, tls, token, followsGoaway, silenceMsMax } = options;
  const connections: ClientConnection[] = [];
  const { nowMs } = nodeClock;
  let next = 0;
  let hasFailed = false;
  const connectSome = async (): Promise<void> => {
    while (next < count && !hasFailed) {
      const i = next++;
      const endpoint = endpoints[i % endpoints.length]!;
      connections[i] = await ClientConnection.connect({
        endpoint,
        tls,
        token,
        followsGoaway,
        silenceMsMax,
        nowMs,
      });
    }
  };
  const lanes = Array.from({ length: Math.min(count, CONNECTING_MAX) }, () =>
    connectSome().catch((error: unknown) => {
      hasFailed = true;
      throw error;
    }),
  );
  const ends = await Promise.allSettled(lanes);
  const failed = ends.find((end) => end.status === "rejected");
  if (failed === undefined) return connections;
  // There are holes where the others failed.
  for (const connection of connections) connection?.close();
  throw failed.reason;
}
