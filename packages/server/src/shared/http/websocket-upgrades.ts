import { type IncomingMessage, type Server, ServerResponse } from "node:http";

const GATEWAY_TARGET = /^(https?:\/\/[^/?]*)?\/v3(beta)?\//;

/**
 * A server's `shouldUpgradeCallback`: only a WebSocket handshake for the JSON gateway is an upgrade.
 * By default Node takes every request with that header away from its HTTP parser. But `curl --http2`
 * and Java's HttpClient offer `Upgrade: h2c` with ordinary requests, and expect an ordinary response.
 */
export function isWebSocketUpgrade({ method, headers, url = "" }: IncomingMessage): boolean {
  const isWebSocket = method === "GET" && headers.upgrade?.toLowerCase() === "websocket";
  return isWebSocket && GATEWAY_TARGET.test(url);
}

/**
 * Passes WebSocket handshakes to the server's request listeners, so that they meet the same access
 * checks as any request. The response is either an ordinary refusal, or stays open and unused for
 * as long as the WebSocket lasts. The server must be created with `isWebSocketUpgrade`.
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
