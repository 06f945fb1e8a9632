import { nodeClock } from "@kvorum/base/node";
import { readMetrics } from "../load/server-metrics.js";
import { ClientConnection } from "../wire/connection.js";
import type { TlsOptions } from "../wire/transport.js";
import { RpcClient } from "../workloads/rpc-client.js";
import type { ProcessUsage } from "./process-usage.js";
import { runningTarget, type Target } from "./target.js";

/** A cluster that somebody else runs. */
export interface Endpoint {
  readonly target: Target;
  /** "host:port" of its members. */
  readonly addresses: readonly string[];
  readonly tls: TlsOptions | undefined;
}

/**
 * Asks whoever listens for its version.
 * @param text "HOST:PORT", the members of a cluster with commas between them, behind "NAME=" if wanted
 * @throws BenchError "CONNECTION"
 */
export async function findEndpoint(
  text: string,
  { tls, isReference }: Pick<Endpoint, "tls"> & Pick<Target, "isReference">,
): Promise<Endpoint> {
  const [, name, list = text] = /^([^=]+)=(.*)$/.exec(text) ?? [];
  const addresses = list.split(",").map((one) => one.replace(/^https?:\/\//, ""));
  const connection = await ClientConnection.connect({
    endpoint: addresses[0]!,
    tls,
    nowMs: nodeClock.nowMs,
  });
  try {
    const { version } = await new RpcClient(connection).status();
    return {
      target: runningTarget(name ?? addresses.join(), { version, isReference }),
      addresses,
      tls,
    };
  } finally {
    connection.close();
  }
}

/** What a server says of itself at /metrics; undefined where it doesn't. */
export async function endpointUsage(
  address: string,
  tls: TlsOptions | undefined,
): Promise<ProcessUsage> {
  const value = await readMetrics(address, tls);
  return {
    cpuSeconds: value("process_cpu_seconds_total"),
    rssBytes: value("process_resident_memory_bytes"),
    rssPeakBytes: undefined,
    dirtiedBytes: undefined,
    outputBytes: undefined,
  };
}
