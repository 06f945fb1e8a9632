import { type IncomingMessage, request as requestPlain } from "node:http";
import { request as requestSecure } from "node:https";
import { isIP } from "node:net";
import { type ConnectionOptions, checkServerIdentity } from "node:tls";
import { type Clock, messageOf } from "@kvorum/base";
import { ClientError } from "../client-error.js";
import type { TlsOptions } from "../client-options.js";
import { pemOf } from "../credentials.js";
import { parseEndpoint } from "../endpoint.js";

/** A page of metrics has a tenth of this. */
const PAGE_BYTES_MAX = 8 * 1024 ** 2;

interface ReadOptions {
  readonly tls: TlsOptions | undefined;
  readonly timeoutMs: number;
  readonly clock: Clock;
}

/** Reads /metrics of an endpoint over HTTP, with the same TLS as gRPC. @throws ClientError */
export function readMetrics(endpoint: string, options: ReadOptions): Promise<string> {
  const { timeoutMs, clock } = options;
  const cancelled = new AbortController();
  const timer = clock.after(timeoutMs, () => cancelled.abort());
  return new Promise<string>((resolve, reject) => {
    const fail = (reason: string, cause?: unknown) => {
      const message = `${endpoint}/metrics can't be read: ${reason}`;
      reject(new ClientError("UNAVAILABLE", message, { cause, grpcCode: 14 }));
    };
    const request = open(endpoint, options.tls, cancelled.signal);
    request.once("error", (error) => {
      fail(cancelled.signal.aborted ? `no answer within ${timeoutMs} ms` : messageOf(error), error);
    });
    request.once("response", (response: IncomingMessage) => {
      const chunks: Buffer[] = [];
      let bytes = 0;
      response.on("data", (chunk: Buffer) => {
        bytes += chunk.length;
        chunks.push(chunk);
        if (bytes > PAGE_BYTES_MAX) request.destroy(new Error("the page is too long"));
      });
      response.once("error", (error) => fail(error.message, error));
      response.once("end", () => {
        if (response.statusCode === 200) resolve(Buffer.concat(chunks).toString());
        else fail(`status ${response.statusCode}`);
      });
    });
    request.end();
  }).finally(() => timer.clear());
}

function open(text: string, tls: TlsOptions | undefined, signal: AbortSignal) {
  const endpoint = parseEndpoint(text);
  const isSecure = endpoint.tls === "require" || (endpoint.tls !== "never" && tls !== undefined);
  const isSocket = endpoint.target.startsWith("unix:");
  const common = {
    path: "/metrics",
    signal,
    // One for each page: a kept connection would have to be closed by somebody.
    agent: false,
    ...(isSocket ? { socketPath: endpoint.target.slice("unix:".length) } : {}),
  };
  const url = `${isSecure ? "https" : "http"}://${isSocket ? "localhost" : endpoint.target}`;
  if (!isSecure) return requestPlain(url, common);
  const serverName = tls?.serverName ?? endpoint.serverName;
  return requestSecure(url, {
    ...common,
    ca: pemOf(tls, "ca") ?? undefined,
    cert: pemOf(tls, "cert") ?? undefined,
    key: pemOf(tls, "key") ?? undefined,
    rejectUnauthorized: !(tls?.insecureSkipVerify ?? false),
    ...(serverName === undefined ? {} : expecting(serverName)),
  });
}

/** An IP address is verified, but may not be sent as the server's name. */
function expecting(name: string): ConnectionOptions {
  if (isIP(name) === 0) return { servername: name };
  return { servername: "", checkServerIdentity: (_, peer) => checkServerIdentity(name, peer) };
}
