import { request as httpRequest } from "node:http";
import { request as httpsRequest } from "node:https";
import type { TlsOptions } from "@kvorum/client";
import { CtlError } from "../cli/ctl-error.js";
import { systemText } from "../output/system-text.js";

const METRIC = /^process_resident_memory_bytes ([0-9.e+]+)$/m;
/** A member answers at once; one that does not has other troubles than its memory. */
const TIMEOUT_MS = 10_000;

/** Bytes of memory that the member at `endpoint` holds, from its metrics. @throws CtlError */
export async function residentMemory(
  endpoint: string,
  tls: TlsOptions | undefined,
): Promise<number> {
  const scheme = tls === undefined ? "http" : "https";
  const url = `${/^https?:\/\//.test(endpoint) ? endpoint : `${scheme}://${endpoint}`}/metrics`;
  const text = await fetchText(url, tls).catch((cause: unknown) => {
    throw new CtlError("error", `can't read ${url}: ${systemText(cause)}`, { cause });
  });
  const bytes = Number(METRIC.exec(text)?.[1]);
  if (bytes > 0) return bytes;
  throw new CtlError("error", `${url} has no process_resident_memory_bytes`);
}

function fetchText(url: string, tls: TlsOptions | undefined): Promise<string> {
  const { ca, cert, key, insecureSkipVerify } = tls ?? {};
  const options = {
    ...{ ca, cert, key, rejectUnauthorized: !insecureSkipVerify, timeout: TIMEOUT_MS },
    // Node's common agent may go through a proxy, which the calls by gRPC don't.
    agent: false,
  };
  const request = url.startsWith("https:") ? httpsRequest(url, options) : httpRequest(url, options);
  return new Promise((resolve, reject) => {
    request.once("error", reject);
    request.once("timeout", () => {
      request.destroy(new Error(`no answer within ${TIMEOUT_MS / 1_000} s`));
    });
    request.once("response", (response) => {
      const chunks: Buffer[] = [];
      response.on("data", (chunk: Buffer) => chunks.push(chunk));
      response.once("error", reject);
      response.once("end", () => resolve(Buffer.concat(chunks).toString()));
    });
    request.end();
  });
}
