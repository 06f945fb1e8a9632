import { X509Certificate } from "node:crypto";
import { DerTag, derChildren, readDer } from "../../pem/der.ts";

/** The role in which a certificate is presented, by the name of its extended key usage. */
export type Purpose = "serverAuth" | "clientAuth";

/** Object identifiers of extensions, as their DER content in hex. Source: RFC 5280, 4.2.1. */
export const ExtensionId = {
  KEY_USAGE: "551d0f",
  SUBJECT_ALT_NAME: "551d11",
  BASIC_CONSTRAINTS: "551d13",
  NAME_CONSTRAINTS: "551d1e",
  EXTENDED_KEY_USAGE: "551d25",
  /** Netscape's nsCertType, 2.16.840.1.113730.1.1. */
  NS_CERT_TYPE: "6086480186f8420101",
} as const;

/** The fields of a certificate that Node's X509Certificate does not show. */
export interface CertificateFields {
  /** The object identifier, as its DER content in hex. */
  readonly signatureAlgorithm: string;
  readonly extensions: ReadonlyMap<
    string,
    { readonly isCritical: boolean; readonly value: Buffer }
  >;
}

const EXTENSIONS_TAG = 0xa3;

/**
 * Undefined for a certificate that is not valid DER, which OpenSSL may still accept.
 *
 *   Certificate    ::= SEQUENCE { TBSCertificate, SEQUENCE { algorithm OID, … }, signature }
 *   TBSCertificate ::= SEQUENCE { …, extensions [3] SEQUENCE OF Extension OPTIONAL }
 *   Extension      ::= SEQUENCE { id OID, critical BOOLEAN DEFAULT FALSE, value OCTET STRING }
 */
export function certificateFields({ raw }: X509Certificate): CertificateFields | undefined {
  const [body, algorithm] = derChildren(readDer(raw)) ?? [];
  const signatureAlgorithm = derChildren(algorithm)?.[0]?.content.toString("hex");
  const parts = derChildren(body);
  if (signatureAlgorithm === undefined || parts === undefined) return undefined;
  const tagged = parts.find(({ tag }) => tag === EXTENSIONS_TAG);
  const list = tagged === undefined ? [] : derChildren(readDer(tagged.content));
  if (list === undefined) return undefined;
  const extensions = new Map<string, { isCritical: boolean; value: Buffer }>();
  for (const extension of list) {
    const [id, second, third] = derChildren(extension) ?? [];
    if (id === undefined || second === undefined) return undefined;
    const isCritical = third !== undefined && second.content[0] !== 0;
    extensions.set(id.content.toString("hex"), { isCritical, value: (third ?? second).content });
  }
  return { signatureAlgorithm, extensions };
}

const PURPOSE_IDS = { serverAuth: "1.3.6.1.5.5.7.3.1", clientAuth: "1.3.6.1.5.5.7.3.2" } as const;
const ANY_PURPOSE_ID = "2.5.29.37.0";

/**
 * Whether the extended key usage is absent or lists the purpose.
 * @param acceptsAny anyExtendedKeyUsage counts, as in Go but not in OpenSSL
 */
export function allowsPurpose(
  certificate: X509Certificate,
  purpose: Purpose,
  { acceptsAny = true } = {},
): boolean {
  // Node's `keyUsage` is the extended key usage.
  const ids: readonly string[] | undefined = certificate.keyUsage;
  return (
    ids?.some((id) => id === PURPOSE_IDS[purpose] || (acceptsAny && id === ANY_PURPOSE_ID)) ?? true
  );
}

/** Whether the key usage is absent or has digitalSignature, its first bit. */
export function allowsSignatures({ extensions }: CertificateFields): boolean {
  const usage = extensions.get(ExtensionId.KEY_USAGE);
  // The first byte of a BIT STRING counts its unused bits.
  return usage === undefined || ((readDer(usage.value)?.content[1] ?? 0) & 0x80) !== 0;
}

/** How many intermediates may stand below a CA, by its basic constraints. */
export function pathLengthOf(ca: X509Certificate): number {
  const constraints = certificateFields(ca)?.extensions.get(ExtensionId.BASIC_CONSTRAINTS);
  const parts = constraints && derChildren(readDer(constraints.value));
  if (parts === undefined) return 0;
  const limit = parts.find(({ tag }) => tag === DerTag.INTEGER)?.content;
  return limit?.reduce((sum, byte) => sum * 256 + byte, 0) ?? Number.POSITIVE_INFINITY;
}

/** By name and signature alone, as in Go. Node's `checkIssued` also compares serial numbers. */
export function isSignedBy(certificate: X509Certificate, { ca }: { ca: X509Certificate }): boolean {
  const isNamed = certificate.issuer === ca.subject || certificate.checkIssued(ca);
  return isNamed && certificate.verify(ca.publicKey);
}

const CERTIFICATE =
  /(?<=^|^\xef\xbb\xbf)-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/gm;

/** The intact certificates of a file, in order. @param pem as `decodePem` gives it */
export function parseCertificates(pem: Buffer): X509Certificate[] {
  return (pem.toString("latin1").match(CERTIFICATE) ?? []).flatMap((block) => {
    try {
      return [new X509Certificate(block)];
    } catch {
      // Loading the file for OpenSSL has already reported it.
      return [];
    }
  });
}
