import { BenchError } from "../../bench-error.ts";
import type { User } from "../../load/load-options.ts";
import { readMetrics } from "../../load/server-metrics.ts";
import type { TlsOptions } from "../../wire/transport.ts";
import { withClient } from "../../workloads/rpc-client.ts";
import type { ProcessUsage } from "../usage/process-usage.ts";
import { runningTarget, type Target } from "./target.ts";

/** A cluster that somebody else runs. */
export interface Endpoint {
  readonly target: Target;
  /** "host:port" of its members. */
  readonly addresses: readonly string[];
  readonly tls: TlsOptions | undefined;
  readonly user?: User | undefined;
}

/** Asks whoever listens for its version. @throws BenchError */
export async function findEndpoint(
  address: Omit<Endpoint, "target">,
  { name, isReference }: Pick<Target, "name" | "isReference">,
): Promise<Endpoint> {
  const access = { ...(await accessTo(address)), connections: 1 };
  const { version } = await withClient(access, (client) => client.status());
  return { ...address, target: runningTarget(name, { version, isReference }) };
}

/** The options with which a load reaches a cluster. Each call logs in anew, since tokens expire. */
export async function accessTo({ addresses, tls, user }: Omit<Endpoint, "target">) {
  const access = { endpoints: addresses, tls, user, followsGoaway: true };
  if (user === undefined) return access;
  const token = await withClient({ ...access, connections: 1 }, (client) =>
    client.authenticate(user),
  );
  return { ...access, token };
}

/** True also if the user may not read all keys. @throws BenchError */
export async function mayHoldKeys(endpoint: Endpoint): Promise<boolean> {
  const access = { ...(await accessTo(endpoint)), connections: 1 };
  const all = { key: Buffer.alloc(1), rangeEnd: Buffer.alloc(1), countOnly: true };
  try {
    return (await withClient(access, (client) => client.range(all))).count > 0;
  } catch (error) {
    if (error instanceof BenchError && error.message.includes("permission denied")) return true;
    throw error;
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
