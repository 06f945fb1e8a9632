import { request as requestHttp } from "node:http";
import { request as requestHttps } from "node:https";
import { nodeClock } from "@kvorum/base/node";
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

/** Milliseconds after which a server that doesn't tell its metrics is taken to have none. */
const METRICS_WITHIN_MS = 10_000;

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
    ...{ endpoint: addresses[0]!, tls, nowMs: nodeClock.nowMs },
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
  const page = await readMetrics(address, tls);
  const value = (name: string): number | undefined => {
    const text = new RegExp(`^${name} (\\S+)$`, "m").exec(page)?.[1];
    return text === undefined ? undefined : Number(text);
  };
  return {
    cpuSeconds: value("process_cpu_seconds_total"),
    rssBytes: value("process_resident_memory_bytes"),
    ...{ rssPeakBytes: undefined, dirtiedBytes: undefined, outputBytes: undefined },
  };
}

/** "" where there are none. */
function readMetrics(address: string, tls: TlsOptions | undefined): Promise<string> {
  const { skipVerify, ca, cert, key } = tls ?? {};
  const trust = { ca, cert, key, rejectUnauthorized: skipVerify !== true };
  // No connection outlives its answer.
  const agent = false;
  return new Promise((resolve) => {
    const request =
      tls === undefined
        ? requestHttp(`http://${address}/metrics`, { agent })
        : requestHttps(`https://${address}/metrics`, { ...trust, agent });
    const late = nodeClock.after(METRICS_WITHIN_MS, () => request.destroy());
    let text = "";
    request.on("error", () => undefined);
    request.on("response", (response) => {
      response.setEncoding("utf8").on("data", (part: string) => {
        text += part;
      });
      response.on("error", () => undefined);
      response.on("end", () => resolve(response.statusCode === 200 ? text : ""));
    });
    // After a complete response the promise is already resolved, so this `resolve` has no effect.
    request.on("close", () => {
      late.clear();
      resolve("");
    });
    request.end();
  });
}
