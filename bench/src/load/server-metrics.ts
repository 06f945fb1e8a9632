import { request as requestHttp } from "node:http";
import { request as requestHttps } from "node:https";
import type { EngineCounters } from "@kvorum/backends";
import { checkServerName, nodeClock } from "@kvorum/base/node";
import { addressOf, contextOf, type TlsOptions } from "../wire/transport.ts";

/** Looks up a sample by its name and labels, as the server writes them; undefined if it has none. */
export type Metrics = (name: string) => number | undefined;

export type MemberMetrics = Metrics & { readonly engineCounters: EngineCounters };

const ENGINE_COUNTER = /^kvorum_engine_(?:activity_total|state)\{name="(.*)"\} (\S+)$/gm;

/** Milliseconds after which a server that doesn't tell its metrics is taken to have none. */
const METRICS_WITHIN_MS = 10_000;

/** Fetches /metrics once. A server without that endpoint has no metrics. */
export async function readMetrics(
  address: string,
  tls: TlsOptions | undefined,
): Promise<MemberMetrics> {
  const exposition = String(await httpGet(address, { path: "/metrics", tls }));
  const lookUp: Metrics = (name) => {
    const text = new RegExp(`^${RegExp.escape(name)} (\\S+)$`, "m").exec(exposition)?.[1];
    return text === undefined ? undefined : Number(text);
  };
  const counters = exposition
    .matchAll(ENGINE_COUNTER)
    .map(([, name, text]) => [name, Number(text)]);
  return Object.assign(lookUp, { engineCounters: Object.fromEntries(counters) });
}

/**
 * The body of an HTTP GET; empty where there is no such endpoint.
 * @param options.takesMs how long the server needs to make it
 */
export function httpGet(
  address: string,
  { path, tls, takesMs = 0 }: { path: string; tls: TlsOptions | undefined; takesMs?: number },
): Promise<Buffer> {
  const trust = tls && {
    secureContext: contextOf(tls),
    checkServerIdentity: checkServerName,
    rejectUnauthorized: tls.skipVerify !== true,
  };
  // No connection outlives its response.
  const agent = false;
  const isSocket = "path" in addressOf(address);
  const [host, socketPath] = isSocket ? ["localhost", address] : [address];
  return new Promise((resolve) => {
    const request =
      tls === undefined
        ? requestHttp(`http://${host}${path}`, { agent, socketPath })
        : requestHttps(`https://${address}${path}`, { ...trust, agent });
    const late = nodeClock.after(takesMs + METRICS_WITHIN_MS, () => request.destroy());
    const parts: Buffer[] = [];
    request.on("error", () => undefined);
    request.on("response", (response) => {
      response.on("data", (part: Buffer) => parts.push(part));
      response.on("error", () => undefined);
      response.on("end", () => resolve(Buffer.concat(response.statusCode === 200 ? parts : [])));
    });
    // After a complete response the promise is already resolved, so this `resolve` has no effect.
    request.on("close", () => {
      late.clear();
      resolve(Buffer.alloc(0));
    });
    request.end();
  });
}
