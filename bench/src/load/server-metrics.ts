import { request as requestHttp } from "node:http";
import { request as requestHttps } from "node:https";
import { nodeClock } from "@kvorum/base/node";
import { contextOf, type TlsOptions } from "../wire/transport.js";

/** Looks up a metric without labels; undefined if the server has none of that name. */
export type Metrics = (name: string) => number | undefined;

/** Milliseconds after which a server that doesn't tell its metrics is taken to have none. */
const METRICS_WITHIN_MS = 10_000;

/** Fetches /metrics once. A server that serves no such page has no metrics. */
export async function readMetrics(address: string, tls: TlsOptions | undefined): Promise<Metrics> {
  const page = await readPage(address, tls);
  return (name) => {
    const text = new RegExp(`^${name} (\\S+)$`, "m").exec(page)?.[1];
    return text === undefined ? undefined : Number(text);
  };
}

/** "" where there are none. */
function readPage(address: string, tls: TlsOptions | undefined): Promise<string> {
  const trust = tls && {
    secureContext: contextOf(tls),
    rejectUnauthorized: tls.skipVerify !== true,
  };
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
