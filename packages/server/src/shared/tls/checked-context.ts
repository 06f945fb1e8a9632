import { createPrivateKey, X509Certificate } from "node:crypto";
import { createSecureContext, type SecureContext, type SecureContextOptions } from "node:tls";
import { messageOf } from "@kvorum/base";

/**
 * A context whose key fits its certificate, so that a mistake is found here and not in a handshake.
 * @param files where the options were read from
 * @throws Error that names the files: OpenSSL says what is wrong, but not where
 */
export function checkedContext(
  options: SecureContextOptions,
  files: readonly (string | undefined)[],
): SecureContext {
  try {
    const context = createSecureContext(options);
    const { cert, key } = options;
    // OpenSSL has one slot per key type, and compares a key only with a certificate in its slot.
    const isPair = Buffer.isBuffer(cert) && Buffer.isBuffer(key);
    if (isPair && !new X509Certificate(cert).checkPrivateKey(createPrivateKey(key))) {
      throw new Error("tls: private key type does not match public key type");
    }
    return context;
  } catch (cause) {
    throw new Error(`${messageOf(cause)} (${files.filter(Boolean).join(", ")})`, { cause });
  }
}
