import { X509Certificate } from "node:crypto";
import type { TLSSocket } from "node:tls";
import {
  allowsPurpose,
  allowsSignatures,
  certificateFields,
  ExtensionId,
  isSignedBy,
  type Purpose,
  parseCertificates,
  pathLengthOf,
} from "./certificate-fields.ts";

/**
 * Verdicts of OpenSSL that get a second look, if a CA in the CA file signed the certificate itself.
 * OpenSSL calls a certificate self-signed if it has its CA's subject and no authority key
 * identifier, as cfssl makes them. It refuses a purpose because of nsCertType or
 * anyExtendedKeyUsage, which Go ignores or accepts.
 */
const WRONG_FORM = /^(DEPTH_ZERO_SELF_SIGNED_CERT|INVALID_PURPOSE)$/;

/**
 * Verdicts that get a second look at the whole chain. OpenSSL picks one issuer by its name and
 * serial number, so it misses a renewed CA and the second CA of one name. Go tries each CA's key.
 */
const WRONG_ISSUER =
  /^(UNABLE_TO_(GET_ISSUER|VERIFY_LEAF)|SELF_SIGNED_CERT_IN_CHAIN|CERT_(SIGNATURE_FAILURE|HAS_EXPIRED))/;

/**
 * Accepts certificates that Go accepts and OpenSSL refuses. It searches for no intermediates, and
 * leaves OpenSSL's refusal in force wherever it is in doubt.
 *
 * Node reports only OpenSSL's last error, which can hide an earlier one: a forged certificate with
 * nsCertType also gives INVALID_PURPOSE. So each link from the certificate to the CA is checked here.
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
        const { code = "" } = error;
        if (!WRONG_FORM.test(code) && !WRONG_ISSUER.test(code)) return error;
        const presented = socket.getPeerCertificate(WRONG_ISSUER.test(code));
        return this.#accepts(presented, purpose) ? null : error;
      };
    });
  }

  #accepts(presented: LinkedCertificate, purpose: Purpose): boolean {
    this.#authorities ??= parseCertificates(this.#pem);
    try {
      let link = presented;
      let certificate = new X509Certificate(link.raw);
      for (let depth = 0; depth < CHAIN_LENGTH_MAX; depth++) {
        const fields = certificateFields(certificate);
        if (fields === undefined || !STRONG_SIGNATURE.test(fields.signatureAlgorithm)) return false;
        if ((depth === 0 && !allowsSignatures(fields)) || !isUsable(certificate, purpose)) break;
        const hasIssued = (ca: X509Certificate) =>
          isSignedBy(certificate, { ca }) &&
          ca.ca &&
          depth <= pathLengthOf(ca) &&
          isUsable(ca, purpose);
        if (this.#authorities.some(hasIssued)) return true;
        if (link.issuerCertificate === undefined) break;
        link = link.issuerCertificate;
        const issuer = new X509Certificate(link.raw);
        if (!hasIssued(issuer)) break;
        certificate = issuer;
      }
      return false;
    } catch {
      // Node throws for a key that it can't decode. The caller then reports OpenSSL's refusal.
      return false;
    }
  }
}

/** As Node reports a chain. It links certificates by their names, and a root to itself. */
interface LinkedCertificate {
  readonly raw: Buffer;
  readonly issuerCertificate?: LinkedCertificate;
}

const CHAIN_LENGTH_MAX = 8;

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

/** What each certificate of a chain must satisfy. */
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
