import { X509Certificate } from "node:crypto";
import type { TLSSocket } from "node:tls";
import {
  allowsPurpose,
  allowsSignatures,
  certificateFields,
  ExtensionId,
  type Purpose,
  parseCertificates,
} from "./certificate-fields.js";

/**
 * The two verdicts of OpenSSL that get a second look. It calls a certificate self-signed if it has
 * its CA's subject and no authority key identifier, as cfssl makes them. It refuses a purpose
 * because of nsCertType or anyExtendedKeyUsage, which Go ignores or accepts.
 */
const RECONSIDERED = ["DEPTH_ZERO_SELF_SIGNED_CERT", "INVALID_PURPOSE"];

/**
 * Accepts certificates that Go accepts and OpenSSL refuses, if a CA in the CA file signed them
 * directly. It builds no chains, and leaves OpenSSL's refusal in force wherever it is in doubt.
 *
 * Node reports only OpenSSL's last error, which can hide an earlier one: a forged certificate with
 * nsCertType also gives INVALID_PURPOSE. So the whole link from certificate to CA is checked here.
 */
export class DirectTrust {
  readonly #pem: Buffer;
  /** Parsed on first use: most processes never need them, and a bundle may have hundreds. */
  #authorities: readonly X509Certificate[] | undefined;

  /** @param pem the CA file as `decodePem` gives it; without one nothing more is accepted */
  constructor(pem: Buffer | undefined) {
    this.#pem = pem ?? Buffer.alloc(0);
  }

  /**
   * Applies to the certificate that the other end presents. Call it before the handshake ends.
   * Node has no hook for the chain's verdict, so this wraps the internal method that supplies it.
   * `rejectUnauthorized` and the name check stay in force. If Node drops that method, these
   * certificates are refused again.
   */
  attach(socket: TLSSocket, purpose: Purpose): void {
    // The handle is replaced while Node tries the addresses of a name, so it is taken at the end.
    socket.prependOnceListener("secure", () => {
      const handle = (socket as { _handle?: TlsHandle | null })._handle;
      const verify = handle?.verifyError?.bind(handle);
      if (!handle || verify === undefined) return;
      handle.verifyError = () => {
        const error = verify();
        if (!error) return error;
        // A server keeps only the code, and Node has none for many of OpenSSL's reasons.
        if (purpose === "clientAuth" && error.code === "UNSPECIFIED") {
          error.code = `UNSPECIFIED: ${error.message}`;
        }
        if (!RECONSIDERED.includes(error.code ?? "")) return error;
        return this.#accepts(socket.getPeerCertificate().raw, purpose) ? null : error;
      };
    });
  }

  #accepts(raw: Buffer, purpose: Purpose): boolean {
    this.#authorities ??= parseCertificates(this.#pem);
    try {
      const leaf = new X509Certificate(raw);
      const fields = certificateFields(leaf);
      if (fields === undefined || !STRONG_SIGNATURE.test(fields.signatureAlgorithm)) return false;
      if (!allowsSignatures(fields) || !isUsable(leaf, purpose)) return false;
      return this.#authorities.some((ca) => hasIssued({ ca, leaf }) && isUsable(ca, purpose));
    } catch {
      // Node throws for a key that it can't decode. The caller then reports OpenSSL's refusal.
      return false;
    }
  }
}

/** Source: onConnectSecure and onServerSocketSecure in Node's TLS module. */
interface TlsHandle {
  verifyError?: () => NodeJS.ErrnoException | null | undefined;
}

/** RSA (PKCS #1 v1.5) and ECDSA with SHA-256, SHA-384 or SHA-512, and Ed25519. */
const STRONG_SIGNATURE = /^(2a864886f70d01010[bcd]|2a8648ce3d04030[234]|2b6570)$/;
const STRONG_CURVES = ["prime256v1", "secp384r1", "secp521r1"];
const RSA_BITS_MIN = 2048;

/** The extensions that may be critical, because this file or the name check enforces them. */
const UNDERSTOOD: readonly string[] = [
  ExtensionId.KEY_USAGE,
  ExtensionId.SUBJECT_ALT_NAME,
  ExtensionId.BASIC_CONSTRAINTS,
  ExtensionId.EXTENDED_KEY_USAGE,
];

function hasIssued({ ca, leaf }: Record<"ca" | "leaf", X509Certificate>): boolean {
  if (!ca.ca || !leaf.checkIssued(ca) || !leaf.verify(ca.publicKey)) return false;
  // Node's chain ends at a certificate that looks self-signed. The revocation check would then miss
  // an intermediate above it, so the CA must be a root.
  return !leaf.checkIssued(leaf) || ca.verify(ca.publicKey);
}

/** What both certificates must satisfy. */
function isUsable(certificate: X509Certificate, purpose: Purpose): boolean {
  const nowMs = Date.now();
  const { validFrom, validTo, publicKey } = certificate;
  const { modulusLength = 0, namedCurve = "" } = publicKey.asymmetricKeyDetails ?? {};
  const extensions = certificateFields(certificate)?.extensions;
  return (
    Date.parse(validFrom) <= nowMs &&
    nowMs <= Date.parse(validTo) &&
    (modulusLength >= RSA_BITS_MIN ||
      STRONG_CURVES.includes(namedCurve) ||
      publicKey.asymmetricKeyType === "ed25519") &&
    allowsPurpose(certificate, purpose) &&
    extensions !== undefined &&
    !extensions.has(ExtensionId.NAME_CONSTRAINTS) &&
    [...extensions].every(([id, { isCritical }]) => !isCritical || UNDERSTOOD.includes(id))
  );
}
