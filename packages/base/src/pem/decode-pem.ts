import { bytesToLatin1 } from "../bytes.ts";
import { normalizePem } from "./normalize-pem.ts";

export type PemContent = "certificate" | "private key" | "public key" | "revocation list";

/** `message` is worded to follow the file's name. */
export type DecodedPem =
  | { readonly kind: "pem"; readonly bytes: Buffer }
  | { readonly kind: "error"; readonly message: string };

/**
 * Normalizes a PEM file for OpenSSL: drops a byte order mark, and applies `normalizePem`. As in Go,
 * the text around the blocks may be in any encoding.
 * @param wanted the file must have at least one block of this kind
 */
export function decodePem(bytes: Uint8Array, wanted: PemContent): DecodedPem {
  const text = normalizePem(bytesToLatin1(bytes).replace(/^\xef\xbb\xbf/, ""));
  const labels = [...text.matchAll(LABELS)].map(([, label]) => label!);
  if (labels.length === 0) {
    const remedy = "give UTF-8 text with a -----BEGIN line; openssl converts DER and PKCS #12";
    return { kind: "error", message: `holds no ${wanted} in PEM: ${remedy}` };
  }
  if (!labels.some((label) => LABELS_OF[wanted].test(label))) {
    const found = [...new Set(labels)].join(", ");
    return { kind: "error", message: `holds no ${wanted} but ${found}: give the file that has it` };
  }
  if (wanted === "private key" && ENCRYPTED.test(text)) {
    const remedy = "write it without one, with openssl pkey -in FILE -out NEW-FILE";
    return { kind: "error", message: `holds a key that a password protects: ${remedy}` };
  }
  return { kind: "pem", bytes: Buffer.from(text, "latin1") };
}

const LABELS = /^-----BEGIN ([\w ]+)-----/gm;
const ENCRYPTED = /-----BEGIN ENCRYPTED PRIVATE KEY-----|^Proc-Type: 4,ENCRYPTED/m;

/** The labels that OpenSSL accepts for each kind of content. */
const LABELS_OF: Readonly<Record<PemContent, RegExp>> = {
  certificate: /^(X509 |TRUSTED )?CERTIFICATE$/,
  "private key": /(?<!OPENSSH )PRIVATE KEY$/,
  "public key": /KEY$|^CERTIFICATE$/,
  "revocation list": /^X509 CRL$/,
};
