import type { HttpResponse } from "./handler.ts";

/**
 * Writes a part of the body as one chunk of HTTP/1.1, as etcd does with each message of a stream. Clients
 * such as etcd3gw and lua-resty-etcd parse each chunk by itself, and lose events otherwise.
 *
 * Node joins the writes of a tick into one chunk, unless the socket is corked already. The system gets
 * them in one call either way. Source: write_ in its lib/_http_outgoing.js.
 * @returns as `write`
 */
export function writeApart(response: HttpResponse, part: string | Uint8Array): boolean {
  const { socket } = response;
  if (socket?.writableCorked === 0) {
    socket.cork();
    process.nextTick(() => socket.uncork());
  }
  return response.write(part);
}
