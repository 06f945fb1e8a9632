import type { ClientRequest } from "node:http";
import type { Socket } from "node:net";
import { systemCode } from "@kvorum/base";

const HINT =
  "the peer may have refused this member's certificate: " +
  "the peer's log says why, in 'rejected connection on peer endpoint'";

/** How a refusal arrives: etcd sends a TLS alert, and Node can only close the connection. */
const REFUSALS = /^(ECONNRESET|EPIPE|EPROTO|ERR_SSL_.*_ALERT_.*)$/;

/**
 * Adds the likely cause to the request's error, if its new TLS connection ends without a byte of a
 * response. A peer checks our certificate last, so the connection may seem established first.
 */
export function explainRefusal(request: ClientRequest, socket: Socket): void {
  let hasPeerSpoken = false;
  // The key exchange shows that a TLS server is there, and not a proxy without a backend.
  socket.once("keylog", () => {
    hasPeerSpoken = true;
  });
  request.prependOnceListener("error", (error) => {
    if (!hasPeerSpoken || socket.bytesRead > 0 || !REFUSALS.test(systemCode(error) ?? "")) return;
    // OpenSSL's own text is mostly its source locations.
    const alert = /(?:ssl|tls)[\w/]* alert [a-z ]+/.exec(error.message)?.[0];
    error.message = `${alert ?? error.message.trim()}; ${HINT}`;
  });
}
