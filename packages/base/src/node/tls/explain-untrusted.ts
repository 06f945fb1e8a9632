import type { Socket } from "node:net";

/** OpenSSL's verdicts on a chain that leads to no trusted CA, as Node's error codes. */
const UNTRUSTED =
  /SELF_SIGNED_CERT|^UNABLE_TO_(GET_ISSUER_CERT|VERIFY_LEAF)|^CERT_(UNTRUSTED|SIGNATURE_FAILURE)$/;

/**
 * Rewrites the error of a socket that dials with TLS, if no trusted CA has signed the server's
 * certificate. OpenSSL's texts, such as "unable to verify the first certificate", name no remedy.
 * @param remedy such as "give its CA with --cacert"
 * @param onUntrusted gets the new text
 */
export function explainUntrusted(
  socket: Socket,
  remedy: string,
  onUntrusted?: (text: string) => void,
): void {
  socket.prependOnceListener("error", (error: NodeJS.ErrnoException) => {
    if (!UNTRUSTED.test(error.code ?? "")) return;
    // Node appends advice on its own flags.
    const [reason] = error.message.split(";", 1);
    error.message = `the server's certificate is not trusted (${reason}): ${remedy}`;
    onUntrusted?.(error.message);
  });
}
