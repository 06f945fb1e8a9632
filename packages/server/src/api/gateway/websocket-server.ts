import type { IncomingMessage } from "node:http";
import { Readable } from "node:stream";
import { WebSocketServer as Handshakes, type WebSocket } from "ws";
import { isOfOtherSite } from "../../shared/http/browser-request.ts";
import type { HttpHandler, HttpRequest } from "../../shared/http/handler.ts";
import type { HeldBodies } from "./request-messages.ts";
import { WebSocketResponse } from "./websocket-response.ts";

export interface WebSocketServerOptions {
  /** Serves each WebSocket as one POST request. */
  readonly handler: HttpHandler;
  /** Bytes of one message of a client; a longer one closes its connection. */
  readonly messageBytesMax: number;
  /** Incomplete messages count against this budget, as incomplete bodies do. */
  readonly held: HeldBodies;
  readonly heldBytesMax: number;
}

const NEWLINE = Buffer.from("\n");
/** The subprotocol with which a browser, which can't set headers here, passes a token. */
const BEARER = "Bearer";
/** The header and mask of a client's ping or pong. Source: RFC 6455, 5.2 and 5.5. */
const CONTROL_HEAD_BYTES = 6;

/**
 * The JSON gateway over WebSocket, as etcd's grpc-websocket-proxy serves it: the client's messages
 * are the lines of a request's body, and each line of the response is one text message.
 */
export class WebSocketServer {
  readonly #options: WebSocketServerOptions;
  readonly #handshakes: Handshakes;

  constructor(options: WebSocketServerOptions) {
    this.#options = options;
    this.#handshakes = new Handshakes({
      noServer: true,
      clientTracking: false,
      maxPayload: options.messageBytesMax,
      handleProtocols: (offered) => offered.has(BEARER) && BEARER,
      // Version 8 sends the web page's origin in another header, which the access check does not
      // read.
      verifyClient: ({ req }, done) => {
        const isCurrent = req.headers["sec-websocket-version"] === "13";
        done(isCurrent, 400, "Unsupported WebSocket version", { "Sec-WebSocket-Version": "13" });
      },
    });
  }

  /** Completes or refuses a handshake that has passed the access checks. */
  accept(handshake: IncomingMessage): void {
    this.#handshakes.handleUpgrade(handshake, handshake.socket, Buffer.alloc(0), (webSocket) => {
      // The library closes the connection with a status that names the client's mistake.
      webSocket.on("error", () => {});
      this.#countIncomplete(webSocket, handshake);
      const response = new WebSocketResponse(webSocket, handshake.socket);
      this.#options.handler(requestOf(webSocket, handshake), response);
    });
  }

  /** The library buffers a message until it is complete, with a limit only for each connection. */
  #countIncomplete(webSocket: WebSocket, { socket }: IncomingMessage): void {
    const { held, heldBytesMax } = this.#options;
    let heldBytes = 0;
    const hold = (bytes: number) => {
      held.bytes += bytes - heldBytes;
      heldBytes = bytes;
    };
    const onControl = ({ length }: Buffer) =>
      hold(Math.max(0, heldBytes - length - CONTROL_HEAD_BYTES));
    socket.prependListener("data", ({ length }: Buffer) => hold(heldBytes + length));
    socket.on("data", () => {
      if (heldBytes > 0 && held.bytes > heldBytesMax) webSocket.terminate();
    });
    webSocket.on("ping", onControl).on("pong", onControl);
    webSocket.on("message", () => hold(0)).on("close", () => hold(0));
  }
}

function requestOf(webSocket: WebSocket, handshake: IncomingMessage): HttpRequest {
  const body = new Readable({ read: () => webSocket.resume() });
  // A message is a Buffer, since `binaryType` has its default.
  webSocket.on("message", (message: Buffer) => {
    if (!body.push(Buffer.concat([message, NEWLINE]))) webSocket.pause();
  });
  const { url, socket } = handshake;
  const headers = { ...handshake.headers, authorization: tokenOf(handshake) };
  return Object.assign(body, { method: "POST", url, socket, headers, isEndless: true });
}

/**
 * As in etcd, the cookie `token` comes before the subprotocols "Bearer, <token>". A browser adds
 * cookies by itself, so a web page of another site can't use one, whatever --cors allows.
 */
function tokenOf(handshake: IncomingMessage): string | undefined {
  const {
    cookie = "",
    authorization,
    "sec-websocket-protocol": protocols = "",
  } = handshake.headers;
  const ofCookie = isOfOtherSite(handshake) ? null : /(?:^|;)\s*token="?([^;"]+)/.exec(cookie);
  return (ofCookie ?? /\bBearer,\s*([^\s,]+)/.exec(protocols))?.[1] ?? authorization;
}
