import { IncomingMessage, type Server, ServerResponse } from "node:http";

const GATEWAY_TARGET = /^(https?:\/\/[^/?]*)?\/v3(beta)?\//;
const ASKS_FOR_UPGRADE = Symbol("asks for an upgrade");

/**
 * A request that counts as an upgrade only if it is a WebSocket handshake for the JSON gateway.
 *
 * Once a server listens for "upgrade", Node takes every request with that header away from its HTTP
 * parser. But `curl --http2` and Java's HttpClient offer `Upgrade: h2c` with ordinary requests, and
 * expect an ordinary response. Node 20 has no `shouldUpgradeCallback`; it decides by this property.
 * Source: parserOnIncoming in Node's lib/_http_server.js.
 */
export class UpgradableRequest extends IncomingMessage {
  // Not a field: the constructor of IncomingMessage sets `upgrade` before fields exist.
  declare [ASKS_FOR_UPGRADE]: boolean | null;

  get upgrade(): boolean {
    if (!this[ASKS_FOR_UPGRADE]) return false;
    // Node handles CONNECT by the same property, and closes such a connection.
    if (this.method !== "GET") return this.method === "CONNECT";
    const isWebSocket = this.headers.upgrade?.toLowerCase() === "websocket";
    return isWebSocket && GATEWAY_TARGET.test(this.url ?? "");
  }

  set upgrade(value: boolean | null) {
    this[ASKS_FOR_UPGRADE] = value;
  }
}

/**
 * Passes WebSocket handshakes to the server's request listeners, so that they meet the same access
 * checks as any request. The response is either an ordinary refusal, or stays open and unused for
 * as long as the WebSocket lasts. The server must be created with `UpgradableRequest`.
 */
export function routeWebSocketUpgrades(server: Server): void {
  server.on("upgrade", (request: IncomingMessage, _socket, head: Buffer) => {
    const { socket } = request;
    // Node has removed its own listener.
    socket.on("error", () => socket.destroy());
    const response = new ServerResponse(request);
    try {
      response.assignSocket(socket);
    } catch {
      // The handshake was pipelined behind a response that is still open, and would corrupt it.
      socket.destroy();
      return;
    }
    if (head.length > 0) socket.unshift(head);
    response.shouldKeepAlive = false;
    response.once("finish", () => socket.destroySoon());
    server.emit("request", request, response);
  });
}
