import { asBuffer, bytesToLatin1 } from "../bytes.js";
import { decodeText, markOf } from "../text/decode-text.js";
import { DerTag, readDer } from "./der.js";
import { normalizePem } from "./normalize-pem.js";

export type PemContent = "certificate" | "private key" | "public key" | "revocation list";

/** `message` is worded to follow the file name: "is a certificate in DER: …". */
export type DecodedPem =
  | { readonly kind: "pem"; readonly bytes: Buffer }
  /** The file does not look like PEM at all. */
  | { readonly kind: "none"; readonly message: string }
  | { readonly kind: "error"; readonly message: string };

/**
 * Normalizes a PEM file for OpenSSL, whatever program saved it: drops a byte order mark, converts
 * UTF-16 that has one to ASCII, and applies `normalizePem`. Text around the blocks may be in any
 * encoding, since OpenSSL skips it. For an unusable file, the result says why.
 * @param wanted the file must have at least one block of this kind
 */
export function decodePem(bytes: Uint8Array, wanted: PemContent): DecodedPem {
  const buffer = asBuffer(bytes);
  if (isDer(buffer)) return { kind: "error", message: derMessage(buffer, wanted) };
  const { encoding, markBytes } = markOf(buffer);
  const hasBlock = BEGIN.test(bytesToLatin1(buffer));
  if (encoding === "UTF-8" && (hasBlock || !buffer.includes(0))) {
    return ofText(buffer.subarray(markBytes), wanted);
  }
  const decoded = decodeText(buffer);
  return decoded.kind === "error" ? decoded : ofText(Buffer.from(decoded.text), wanted);
}

function ofText(bytes: Buffer, wanted: PemContent): DecodedPem {
  const text = normalizePem(bytesToLatin1(bytes));
  const labels = [...text.matchAll(LABELS)].map(([, label]) => label!);
  if (labels.length === 0) return withoutBlock(bytes.toString("utf8"), wanted);
  if (!labels.some((label) => LABELS_OF[wanted].test(label))) {
    const found = [...new Set(labels)].join(", ");
    return { kind: "error", message: `holds no ${wanted} but ${found}: give the file that has it` };
  }
  if (wanted === "private key" && ENCRYPTED.test(text)) {
    const remedy = "write it without one, with openssl pkey -in FILE -out NEW-FILE";
    return { kind: "error", message: `holds a key that a password protects: ${remedy}` };
  }
  if (wanted === "private key" && labels.every((label) => label === "OPENSSH PRIVATE KEY")) {
    const remedy = "convert a copy with ssh-keygen -p -m PKCS8 -f COPY";
    return { kind: "error", message: `holds a key in OpenSSH's own format: ${remedy}` };
  }
  return { kind: "pem", bytes: Buffer.from(text, "latin1") };
}

const BEGIN = /-----BEGIN [\w ]+-----/;
const LABELS = /^-----BEGIN ([\w ]+)-----/gm;
const ENCRYPTED = /-----BEGIN ENCRYPTED PRIVATE KEY-----|^Proc-Type: 4,ENCRYPTED/m;

/** The labels under which OpenSSL takes it. */
const LABELS_OF: Readonly<Record<PemContent, RegExp>> = {
  certificate: /^(X509 |TRUSTED )?CERTIFICATE$/,
  "private key": /PRIVATE KEY$/,
  "public key": /KEY$|^CERTIFICATE$/,
  "revocation list": /^X509 CRL$/,
};

function withoutBlock(text: string, wanted: PemContent): DecodedPem {
  if (!/[\u2010-\u2015\u2212]+ ?BEGIN /.test(text)) {
    const lines = `expected a line -----BEGIN ${EXAMPLES[wanted]}-----`;
    return { kind: "none", message: `holds no ${wanted} in PEM; ${lines}` };
  }
  const message =
    "has typographic dashes around BEGIN, as a word processor makes them: copy it again";
  return { kind: "error", message };
}

const EXAMPLES: Readonly<Record<PemContent, string>> = {
  certificate: "CERTIFICATE",
  "private key": "PRIVATE KEY",
  "public key": "PUBLIC KEY",
  "revocation list": "X509 CRL",
};

/** Whether the bytes are exactly one DER SEQUENCE. */
function isDer(bytes: Buffer): boolean {
  const element = readDer(bytes);
  return element?.tag === DerTag.SEQUENCE && element.end === bytes.length;
}

const PKCS12_VERSION = Buffer.from([0x02, 0x01, 0x03]);

function derMessage(bytes: Buffer, wanted: PemContent): string {
  const bodyStart = bytes[1]! < 0x80 ? 2 : 2 + (bytes[1]! & 0x7f);
  if (bytes.subarray(bodyStart, bodyStart + 3).equals(PKCS12_VERSION)) {
    const part = wanted === "private key" ? "-nocerts" : "-nokeys";
    return `is PKCS #12: take what is needed with openssl pkcs12 -in FILE ${part} -nodes -out NEW-FILE`;
  }
  const command = { certificate: "x509", "private key": "pkey", "public key": "pkey -pubin" };
  const name = wanted === "revocation list" ? "crl" : command[wanted];
  return `is in DER, where PEM is needed: openssl ${name} -inform DER -in FILE -out NEW-FILE`;
}
