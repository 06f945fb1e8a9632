import { ChannelCredentials } from "@grpc/grpc-js";
import { nodeClock } from "@kvorum/base/node";

/** Source: grpc-go's MinConnectTimeout. */
const HANDSHAKE_TIMEOUT_MS = 20_000;

/**
 * Credentials without TLS for the exporter's grpc-js. They destroy a connected socket if the
 * server's HTTP/2 settings don't arrive in time. grpc-js would keep it for good, as at a proxy
 * without a server.
 */
export function plainCredentials(): ChannelCredentials {
  const plain = ChannelCredentials.createInsecure();
  const createConnector = plain._createSecureConnector.bind(plain);
  // grpc-js has no public way to reach a channel's sockets.
  plain._createSecureConnector = (...parameters) => ({
    ...createConnector(...parameters),
    async connect(socket) {
      // The time has two halves, so that a pause of this process doesn't count as silence.
      let halvesLeft = 2;
      // This polls, since node:http2 takes over the socket's events.
      const timer = nodeClock.every(HANDSHAKE_TIMEOUT_MS / halvesLeft, () => {
        if (socket.bytesRead > 0) timer.clear();
        else if (--halvesLeft === 0) {
          socket.destroy(new Error(`no handshake within ${HANDSHAKE_TIMEOUT_MS} ms`));
        }
      });
      socket.once("close", () => timer.clear());
      return { socket, secure: false };
    },
  });
  return plain;
}
