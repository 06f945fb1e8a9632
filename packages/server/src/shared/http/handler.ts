import type { Socket } from "node:net";

/**
 * The parts of a request that HTTP handlers read, over HTTP/1.1 (Node's own object) and HTTP/2
 * alike. The body is a readable stream; over HTTP/2 it arrives as one chunk.
 */
export interface HttpRequest {
  readonly method?: string | undefined;
  /** Path and query. */
  url?: string | undefined;
  /** Names in lower case. */
  readonly headers: Readonly<Record<string, string | string[] | undefined>> & {
    readonly host?: string | undefined;
    readonly origin?: string | undefined;
    readonly accept?: string | undefined;
  };
  /** A TLSSocket when the client came over TLS. */
  readonly socket: Socket;
  /** A WebSocket handshake; the request is then Node's own object. See websocket-upgrades.ts. */
  readonly upgrade?: boolean;
  /** The client can't end the body and still get a response, as over a WebSocket. */
  readonly isEndless?: boolean;
  pause(): unknown;
  resume(): unknown;
  on(event: "data", listener: (chunk: Buffer) => void): unknown;
  on(event: "end", listener: () => void): unknown;
  on(event: "error", listener: (error: Error) => void): unknown;
}

/** What the handlers do with a response; Node's ServerResponse is one. */
export interface HttpResponse {
  readonly headersSent: boolean;
  /** Its client has gone. Look at this after any wait: a "close" listener added too late is never called. */
  readonly destroyed: boolean;
  /** Bytes that were written and are not with the system yet. */
  readonly writableLength: number;
  /** Over HTTP/1.1, while it is this response's turn. */
  readonly socket?: Pick<Socket, "cork" | "uncork" | "writableCorked"> | null;
  setHeader(name: string, value: string): unknown;
  writeHead(status: number, headers: Readonly<Record<string, string | number>>): unknown;
  /** A part of the body. False: wait for "drain". */
  write(part: string | Uint8Array): boolean;
  end(body?: string | Uint8Array): unknown;
  /** Breaks off a response whose head has gone. */
  destroy(): unknown;
  /** "close": the response is over, or its client went away. */
  on(event: "drain" | "close", listener: () => void): unknown;
}

/** Serves HTTP requests. */
export type HttpHandler = (request: HttpRequest, response: HttpResponse) => void;
