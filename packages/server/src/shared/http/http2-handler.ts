import { Readable } from "node:stream";
import type { Clock } from "@kvorum/base";
import type { Http2Exchange, Http2Handler } from "@kvorum/grpc";
import type { HttpHandler, HttpResponse } from "./handler.ts";

/**
 * Serves the HTTP endpoints over HTTP/2, which curl, Prometheus and probes choose by ALPN wherever
 * a port speaks TLS. Pass the result to `GrpcServer.handle`.
 */
export function createHttp2Handler(handler: HttpHandler, clock: Clock): Http2Handler {
  return (exchange) => {
    const { method, path, authority, headers, body, peer } = exchange;
    const fields = Object.fromEntries(headers.entries());
    const request = Object.assign(Readable.from(body.length === 0 ? [] : [body]), {
      method,
      url: path,
      headers: { ...fields, host: authority || headers.get("host") },
      socket: peer.socket,
    });
    handler(request, new Http2Response(exchange, clock));
  };
}

class Http2Response implements HttpResponse {
  readonly #exchange: Http2Exchange;
  readonly #clock: Clock;
  readonly #fields: [name: string, value: string][] = [];
  headersSent = false;

  constructor(exchange: Http2Exchange, clock: Clock) {
    this.#exchange = exchange;
    this.#clock = clock;
  }

  get destroyed(): boolean {
    return this.#exchange.cancelled;
  }

  get writableLength(): number {
    return this.#exchange.queuedBytes;
  }

  setHeader(name: string, value: string): void {
    this.#fields.push([name.toLowerCase(), value]);
  }

  writeHead(status: number, headers: Readonly<Record<string, string | number>>): void {
    for (const [name, value] of Object.entries(headers)) this.setHeader(name, String(value));
    this.setHeader("date", new Date(this.#clock.wallMs()).toUTCString());
    this.headersSent = true;
    this.#exchange.begin(status, this.#fields);
  }

  write(part: string | Uint8Array): boolean {
    const bytes = typeof part === "string" ? Buffer.from(part) : part;
    return this.#exchange.method === "HEAD" || this.#exchange.write(bytes);
  }

  end(body?: string | Uint8Array): void {
    if (body !== undefined) this.write(body);
    this.#exchange.end();
  }

  /** One listener of each event. */
  on(event: "drain" | "close", listener: () => void): void {
    if (event === "drain") this.#exchange.onDrain = listener;
    else this.#exchange.onCancel = listener;
  }

  destroy(): void {
    this.#exchange.reset();
  }
}
