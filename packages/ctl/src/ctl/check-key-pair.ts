import { createPrivateKey, type KeyObject, X509Certificate } from "node:crypto";
import { decodePem } from "@kvorum/base";
import { badArguments } from "../cli/ctl-error.ts";

/** A PEM file that a flag names. */
export interface PemFile {
  readonly path: string;
  readonly bytes: Buffer;
}

/**
 * The file as OpenSSL reads it, see `decodePem`.
 * @throws CtlError "badArguments" with Go's text, and behind it what the file is instead
 */
export function pemOf({ path, bytes }: PemFile, part: "certificate" | "key"): Buffer {
  const decoded = decodePem(bytes, part === "key" ? "private key" : part);
  if (decoded.kind === "pem") return decoded.bytes;
  const reason = `${path} ${decoded.message}`;
  throw badArguments(`tls: failed to find any PEM data in ${part} input: ${reason}`);
}

/**
 * Whether a certificate and a key, in PEM, belong together. What is wrong in another way is found
 * where they are used. Source: Go's tls.X509KeyPair, whose texts etcdctl shows.
 * @throws CtlError "badArguments"
 */
export function checkKeyPair(certificate: Buffer, key: Buffer): void {
  const parsed = parse(certificate, key);
  if (parsed !== undefined && !parsed.certificate.checkPrivateKey(parsed.key)) {
    throw badArguments("tls: private key does not match public key");
  }
}

function parse(certificate: Buffer, key: Buffer) {
  try {
    const privateKey: KeyObject = createPrivateKey(key);
    return { certificate: new X509Certificate(certificate), key: privateKey };
  } catch {
    return undefined;
  }
}
