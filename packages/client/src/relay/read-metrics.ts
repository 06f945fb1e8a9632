import { type IncomingMessage, request as requestPlain } from "node:http";
import { request as requestSecure } from "node:https";
import { isIP } from "node:net";
import type { TLSSocket } from "node:tls";
import { type Clock, messageOf } from "@kvorum/base";
import {
  checkServerName,
  explainUntrusted,
  systemTrustContext,
  warnOfMisuse,
} from "@kvorum/base/node";
import { ClientError } from "../client-error.ts";
import type { TlsOptions } from "../client-options.ts";
import { parseEndpoint } from "../transport/endpoint.ts";
import { CA_ADVICE, prepareTls, reloadTls } from "../transport/prepare-tls.ts";

/** Ten times the size of a typical /metrics response. */
const RESPONSE_BYTES_MAX = 8 * 1024 ** 2;

interface ReadOptions {
  readonly tls: TlsOptions | undefined;
  readonly onWarning?: ((text: string) => void) | undefined;
  readonly caAdvice?: string | undefined;
  readonly timeoutMs: number;
  readonly clock: Clock;
}

/** Reads /metrics of an endpoint over HTTP, with the same TLS as gRPC. @throws ClientError */
export async function readMetrics(endpoint: string, options: ReadOptions): Promise<string> {
  const { timeoutMs, clock } = options;
  const tls = options.tls && (await reloadTls(options.tls));
  const cancelled = new AbortController();
  const timer = clock.after(timeoutMs, () => cancelled.abort());
  return new Promise<string>((resolve, reject) => {
    const fail = (reason: string, cause?: unknown) => {
      const message = `${endpoint}/metrics can't be read: ${reason}`;
      reject(new ClientError("UNAVAILABLE", message, { cause, grpcCode: 14 }));
    };
    const request = open(endpoint, { ...options, tls }, cancelled.signal);
    request.once("error", (error) => {
      fail(cancelled.signal.aborted ? `no answer within ${timeoutMs} ms` : messageOf(error), error);
    });
    request.once("response", (response: IncomingMessage) => {
      const chunks: Buffer[] = [];
      let bytes = 0;
      response.on("data", (chunk: Buffer) => {
        bytes += chunk.length;
        chunks.push(chunk);
        if (bytes > RESPONSE_BYTES_MAX) request.destroy(new Error("the metrics page is too long"));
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

function open(text: string, options: ReadOptions, signal: AbortSignal) {
  const { tls, onWarning = warnOfMisuse, caAdvice = CA_ADVICE } = options;
  const endpoint = parseEndpoint(text);
  const isSecure = endpoint.tls === "require" || (endpoint.tls !== "never" && tls !== undefined);
  const isSocket = endpoint.target.startsWith("unix:");
  const common = {
    path: "/metrics",
    signal,
    // One connection per request: a pooled one would have to be closed later.
    agent: false,
    ...(isSocket ? { socketPath: endpoint.target.slice("unix:".length) } : {}),
  };
  const url = `${isSecure ? "https" : "http"}://${isSocket ? "localhost" : endpoint.target}`;
  if (!isSecure) return requestPlain(url, common);
  const serverName = tls?.serverName ?? endpoint.serverName;
  const { trust, ...prepared } = prepareTls(tls ?? {}, onWarning);
  const request = requestSecure(url, {
    ...common,
    ...prepared,
    ...(prepared.ca ? {} : { secureContext: systemTrustContext(prepared) }),
    // An IP address is verified, but may not be sent as the server's name.
    ...(serverName === undefined ? {} : { servername: isIP(serverName) === 0 ? serverName : "" }),
    checkServerIdentity: (host, peer) => checkServerName(serverName ?? host, peer),
  });
  return request.once("socket", (socket) => {
    trust.attach(socket as TLSSocket, "serverAuth");
    explainUntrusted(socket, caAdvice);
  });
}
