import { decodePem } from "@kvorum/base";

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
  const parts = readAll(readElement(readElement(raw, 0).content, 0).content);
  return nameOf(parts[parts[0]?.tag === INTEGER ? 2 : 3]!);
}

/**
 * A name without the order and string types of its attributes, which Go may change in a list.
 *
 *   Name ::= SEQUENCE OF SET OF SEQUENCE { type OBJECT IDENTIFIER, value }
 */
function nameOf(name: Element): string {
  const inside = ({ content }: Element) => readAll(content);
  const hex = ({ content }: Element) => content.toString("hex");
  const parts = inside(name).flatMap(inside);
  return parts
    .map((part) => inside(part).map(hex).join("="))
    .sort()
    .join();
}

function parseList(der: Buffer): RevocationList {
  const list = readElement(der, 0);
  const body = readElement(list.content, 0);
  if (list.tag !== SEQUENCE || body.tag !== SEQUENCE) throw malformed();
  const parts = readAll(body.content);
  if (parts[0]?.tag === INTEGER) parts.shift();
  const [signature, issuer, thisUpdate, ...rest] = parts;
  if (signature?.tag !== SEQUENCE || issuer?.tag !== SEQUENCE || !isTime(thisUpdate)) {
    throw malformed();
  }
  if (isTime(rest[0])) rest.shift();
  const revoked = rest[0]?.tag === SEQUENCE ? readAll(rest[0].content) : [];
  return { issuer: nameOf(issuer), serials: new Set(revoked.map(serialOf)) };
}

const SEQUENCE = 0x30;
const INTEGER = 0x02;
const UTC_TIME = 0x17;
const GENERALIZED_TIME = 0x18;
const LENGTH_BYTES_MAX = 4;
const PEM = /-----BEGIN X509 CRL-----([\s\S]+?)-----END X509 CRL-----/g;

interface Element {
  readonly tag: number;
  readonly content: Buffer;
  /** Where the next element begins. */
  readonly end: number;
}

function toDer(bytes: Uint8Array): Buffer[] {
  if (bytes[0] === SEQUENCE) return [Buffer.from(bytes)];
  const decoded = decodePem(bytes, "revocation list");
  if (decoded.kind !== "pem") throw malformed(`: it ${decoded.message}`);
  const blocks = [...decoded.bytes.toString("latin1").matchAll(PEM)];
  if (blocks.length === 0) throw malformed();
  return blocks.map(([, base64]) => Buffer.from(base64!, "base64"));
}

function readElement(bytes: Buffer, at: number): Element {
  const tag = bytes[at];
  const first = bytes[at + 1];
  if (tag === undefined || first === undefined) throw malformed();
  let start = at + 2;
  let length = first;
  if (first >= 0x80) {
    const lengthBytes = first & 0x7f;
    if (lengthBytes === 0 || lengthBytes > LENGTH_BYTES_MAX) throw malformed();
    if (start + lengthBytes > bytes.length) throw malformed();
    length = bytes.readUIntBE(start, lengthBytes);
    start += lengthBytes;
  }
  if (start + length > bytes.length) throw malformed();
  return { tag, content: bytes.subarray(start, start + length), end: start + length };
}

function readAll(bytes: Buffer): Element[] {
  const elements: Element[] = [];
  for (let at = 0; at < bytes.length; at = elements.at(-1)!.end) {
    elements.push(readElement(bytes, at));
  }
  return elements;
}

function isTime(element: Element | undefined): boolean {
  return element?.tag === UTC_TIME || element?.tag === GENERALIZED_TIME;
}

function serialOf(entry: Element): string {
  const serial = readElement(entry.content, 0);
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
