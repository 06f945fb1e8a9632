import type { Server, TLSSocket } from "node:tls";

/**
 * Calls `listener` once for each socket during its handshake, before Node judges the client's
 * certificate. "keylog" is the only event that exposes the socket so early; its secrets are ignored.
 *
 * Rejected: `rejectUnauthorized: false` and a check afterwards. A client without a certificate
 * would get no alert that says so, and a mistake in the check would admit everybody.
 */
export function onHandshake(server: Server, listener: (socket: TLSSocket) => void): void {
  const seen = new WeakSet<TLSSocket>();
  server.on("keylog", (_, socket) => {
    if (seen.has(socket)) return;
    seen.add(socket);
    listener(socket);
  });
}
