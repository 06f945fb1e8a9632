import { type DerElement, DerTag, decodePem, derChildren, readDer } from "@kvorum/base";

/** Which certificates an authority has revoked. */
export interface RevocationList {
  /** The authority's name, as `issuerOf` gives it. */
  readonly issuer: string;
  /** In upper-case hex without leading zeros, as node:tls shows them. */
  readonly serials: ReadonlySet<string>;
}

/**
 * Reads a certificate revocation list in DER, or any number in PEM (RFC 5280, section 5.1). It is a
 * file that its owner trusts, so as in etcd neither signature nor dates are checked.
 *
 *   CertificateList ::= SEQUENCE { tbsCertList, signatureAlgorithm, signature }
 *   TBSCertList     ::= SEQUENCE { version INTEGER OPTIONAL, signature SEQUENCE, issuer SEQUENCE,
 *                       thisUpdate Time, nextUpdate Time OPTIONAL,
 *                       revokedCertificates SEQUENCE OF SEQUENCE { serial INTEGER, … } OPTIONAL,
 *                       crlExtensions [0] OPTIONAL }
 * @throws Error when the bytes are no such list
 */
export function parseRevocationLists(bytes: Uint8Array): readonly RevocationList[] {
  return toDer(bytes).map(parseList);
}

/**
 * The name of who has issued a certificate, in a form for comparisons.
 *
 *   TBSCertificate ::= SEQUENCE { version [0] OPTIONAL, serial INTEGER, signature SEQUENCE,
 *                      issuer SEQUENCE, … }
 * @param raw the certificate in DER
 * @throws Error when it is none
 */
export function issuerOf(raw: Buffer): string {
  const parts = inside(first(first(raw).content));
  return nameOf(parts[parts[0]?.tag === INTEGER ? 2 : 3]!);
}

/**
 * A name without the order and string types of its attributes, which Go may change in a list.
 *
 *   Name ::= SEQUENCE OF SET OF SEQUENCE { type OBJECT IDENTIFIER, value }
 */
function nameOf(name: DerElement): string {
  const hex = ({ content }: DerElement) => content.toString("hex");
  const parts = inside(name).flatMap(inside);
  return parts
    .map((part) => inside(part).map(hex).join("="))
    .sort()
    .join();
}

function parseList(der: Buffer): RevocationList {
  const list = first(der);
  const body = first(list.content);
  if (list.tag !== SEQUENCE || body.tag !== SEQUENCE) throw malformed();
  const parts = inside(body);
  if (parts[0]?.tag === INTEGER) parts.shift();
  const [signature, issuer, thisUpdate, ...rest] = parts;
  if (signature?.tag !== SEQUENCE || issuer?.tag !== SEQUENCE || !isTime(thisUpdate)) {
    throw malformed();
  }
  if (isTime(rest[0])) rest.shift();
  const revoked = rest[0]?.tag === SEQUENCE ? inside(rest[0]) : [];
  return { issuer: nameOf(issuer), serials: new Set(revoked.map(serialOf)) };
}

const { SEQUENCE, INTEGER, UTC_TIME, GENERALIZED_TIME } = DerTag;
const PEM = /-----BEGIN X509 CRL-----([\s\S]+?)-----END X509 CRL-----/g;

function toDer(bytes: Uint8Array): Buffer[] {
  if (bytes[0] === SEQUENCE) return [Buffer.from(bytes)];
  const decoded = decodePem(bytes, "revocation list");
  if (decoded.kind !== "pem") throw malformed(`: it ${decoded.message}`);
  const blocks = [...decoded.bytes.toString("latin1").matchAll(PEM)];
  if (blocks.length === 0) throw malformed();
  return blocks.map(([, base64]) => Buffer.from(base64!, "base64"));
}

function first(bytes: Buffer): DerElement {
  const element = readDer(bytes);
  if (element === undefined) throw malformed();
  return element;
}

function inside(parent: DerElement): DerElement[] {
  const children = derChildren(parent);
  if (children === undefined) throw malformed();
  return children;
}

function isTime(element: DerElement | undefined): boolean {
  return element?.tag === UTC_TIME || element?.tag === GENERALIZED_TIME;
}

function serialOf(entry: DerElement): string {
  const serial = first(entry.content);
  if (entry.tag !== SEQUENCE || serial.tag !== INTEGER) throw malformed();
  return normalizeSerial(serial.content.toString("hex"));
}

/** The form of serial numbers that are compared: upper-case hex, no leading zeros. */
export function normalizeSerial(hex: string): string {
  return hex.toUpperCase().replace(/^0+(?=.)/, "");
}

function malformed(reason = ""): Error {
  return new Error(`x509: malformed certificate revocation list${reason}`);
}
