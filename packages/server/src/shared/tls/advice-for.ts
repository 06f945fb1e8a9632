import type { X509Certificate } from "node:crypto";
import {
  allowsPurpose,
  allowsSignatures,
  certificateFields,
  ExtensionId,
  type Purpose,
} from "@kvorum/base/node";

export interface RefusedChain {
  /** The certificate file, leaf first. */
  readonly chain: readonly X509Certificate[];
  /** The certificates of the CA file that the chain leads to. */
  readonly issuers: readonly X509Certificate[];
  readonly purpose: Purpose;
}

/** The cause and the remedy for a chain that OpenSSL refused with `error`. */
export function adviceFor(error: string, refused: RefusedChain): string {
  const specific = error.includes("INVALID_PURPOSE") ? purposeAdvice(refused) : undefined;
  const general = ADVICE.find(([pattern]) => pattern.test(error))?.[1];
  return specific ?? general ?? "reissue the certificate; `openssl verify` shows what is refused";
}

const ADVICE: readonly (readonly [RegExp, string])[] = [
  [/EXPIRED|NOT_YET_VALID/, "renew the certificate or its CA, or correct this machine's clock"],
  [
    /SELF_SIGNED/,
    "a certificate has the same subject as its CA and no authority key identifier: " +
      "reissue it with another subject",
  ],
  [
    /SIGNATURE_FAILURE/,
    "two CAs have the same subject: reissue the certificate with authorityKeyIdentifier=keyid",
  ],
  [
    /UNABLE_TO_(GET_ISSUER|VERIFY_LEAF)/,
    "add the issuer to the CA file; if it is there, it was renewed and the certificate names " +
      "its old serial number: reissue the certificate with authorityKeyIdentifier=keyid",
  ],
  [
    /subtree violation|name constraint/,
    "a CA's name constraints exclude a name of the certificate, which may be its subject or " +
      "common name: reissue it with permitted names, and at least one DNS name",
  ],
  [/too weak/, "reissue the chain with SHA-256, and RSA keys of at least 2,048 bits"],
  [/critical extension/, "reissue the chain without marking its unusual extensions as critical"],
  [/INVALID_CA|INVALID_PURPOSE/, "reissue the CA with basicConstraints=CA:true and keyCertSign"],
];

/** OpenSSL has one error for three extensions, in any certificate of the chain. */
function purposeAdvice({ chain, issuers, purpose }: RefusedChain): string | undefined {
  const nameOf = ({ subject }: X509Certificate) => JSON.stringify(subject?.replaceAll("\n", ", "));
  const all = [...chain, ...issuers];
  const unfit = all.find((one) => !allowsPurpose(one, purpose));
  if (unfit !== undefined) return `reissue ${nameOf(unfit)} with ${purpose} in extendedKeyUsage`;
  const leaf = chain[0]!;
  const fields = certificateFields(leaf);
  if (fields !== undefined && !allowsSignatures(fields)) {
    return `reissue ${nameOf(leaf)} with digitalSignature in keyUsage`;
  }
  const onlyAny = all.find((one) => !allowsPurpose(one, purpose, { acceptsAny: false }));
  if (onlyAny !== undefined) {
    return `anyExtendedKeyUsage is not enough: reissue ${nameOf(onlyAny)} with ${purpose} too`;
  }
  if (!fields?.extensions.has(ExtensionId.NS_CERT_TYPE)) return undefined;
  return `reissue ${nameOf(leaf)} without nsCertType`;
}
