import type { Socket } from "node:net";
import { ChannelCredentials } from "@grpc/grpc-js";
import { nodeClock } from "@kvorum/base/node";
import { limits } from "../limits.js";

/**
 * Destroys a connected socket if the server's HTTP/2 settings don't arrive in time. grpc-js would
 * keep it for good, as at a proxy without a server. Over TLS only decrypted bytes count, so the limit
 * covers that handshake, too. It polls, since node:http2 takes over the socket's events.
 */
export function limitHandshake(socket: Socket): void {
  const { connectTimeoutMs } = limits;
  // In two halves, so that a pause of this process doesn't count as silence.
  let halvesLeft = 2;
  // Unlike `after`, `every` does not keep the process alive.
  const timer = nodeClock.every(connectTimeoutMs / halvesLeft, () => {
    if (socket.bytesRead > 0) timer.clear();
    else if (--halvesLeft === 0) {
      socket.destroy(new Error(`no handshake within ${connectTimeoutMs} ms`));
    }
  });
  socket.once("close", () => timer.clear());
}

/** Credentials without TLS, whose connections have that limit. */
export function plainCredentials(): ChannelCredentials {
  const plain = ChannelCredentials.createInsecure();
  const createConnector = plain._createSecureConnector.bind(plain);
  // grpc-js has no public way to reach a channel's sockets.
  plain._createSecureConnector = (...parameters) => ({
    ...createConnector(...parameters),
    async connect(socket) {
      limitHandshake(socket);
      return { socket, secure: false };
    },
  });
  return plain;
}
