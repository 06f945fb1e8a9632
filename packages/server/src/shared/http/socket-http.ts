import {
  createServer,
  type RequestListener,
  type Server,
  type ServerOptions,
  type ServerResponse,
} from "node:http";
import { nodeClock } from "@kvorum/base/node";
import { serverLimits } from "../limits.ts";

/**
 * An HTTP/1.1 server for sockets that were accepted elsewhere: give it each with
 * `emit("connection", socket)`, and end it with `close`, which also ends idle connections. Requests
 * whose head takes longer than `headersTimeout`, or which take longer as a whole than
 * `requestTimeout`, get 408; both are Node's defaults unless given.
 */
export function createSocketHttp(handle: RequestListener, options: ServerOptions = {}): Server {
  const server = createServer({ noDelay: true, ...options }, inTurn(handle));
  // Node only starts monitoring connections at the "listening" event, which never fires by itself
  // here. Without it, a client that sends half its headers would keep its connection forever.
  server.emit("listening");
  return server;
}

/**
 * Handles a request only after the earlier responses on its connection have been sent. Node emits
 * all pipelined requests at once, so a client that sends hundreds and reads no response would keep
 * the whole member busy.
 */
function inTurn(handle: RequestListener): RequestListener {
  const waiting = new WeakMap<object, number>();
  return (request, response: ServerResponse) => {
    // Node gives a response its socket when its turn has come, and emits "socket" then.
    if (response.socket !== null) {
      handle(request, response);
      return;
    }
    const { socket } = request;
    const before = waiting.get(socket) ?? 0;
    if (before >= serverLimits.pipelinedRequestsMax) {
      socket.destroy();
      return;
    }
    waiting.set(socket, before + 1);
    response.once("socket", () => {
      waiting.set(socket, waiting.get(socket)! - 1);
      // Small responses are sent at once: others have their turn before the next one.
      nodeClock.soon(() => {
        if (!socket.destroyed) handle(request, response);
      });
    });
  };
}
