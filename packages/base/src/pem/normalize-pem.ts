import { DerTag, derChildren, readDer } from "./der.ts";

/** A complete block. It may follow the byte order mark of a file that was appended. */
const BLOCK =
  /(?<=^|^\xef\xbb\xbf)-----BEGIN ([^\n-]+)-----[ \t]*\n((?:(?!-----).*\n)*)-----END \1-----[ \t]*$/gm;
const BASE64 = /^[A-Za-z0-9+/]+={0,2}$/;

/**
 * Rewrites PEM that Go reads into the stricter form that OpenSSL needs. Blocks lose their empty
 * lines, spaces and headers, and a key gets the label of its encoding. Encrypted or corrupt blocks
 * stay as they are, for the caller to report. Source: Go's encoding/pem and tls.X509KeyPair.
 */
export function normalizePem(text: string): string {
  const lines = text.replaceAll(/\r\n?/g, "\n").replaceAll(/^[ \t]+/gm, "");
  return lines.replaceAll(BLOCK, (block, given: string, body: string) => {
    const base64 = body.replaceAll(/^[^:\n]*:.*/gm, "").replaceAll(/[ \t\n]/g, "");
    if (/^Proc-Type: *4,ENCRYPTED/m.test(body) || !BASE64.test(base64)) return block;
    const label = given.endsWith(" KEY")
      ? (keyLabel(Buffer.from(base64, "base64")) ?? given)
      : given;
    const wrapped = base64.replaceAll(/.{1,64}/g, "$&\n");
    return `-----BEGIN ${label}-----\n${wrapped}-----END ${label}-----`;
  });
}

const { INTEGER, BIT_STRING, OCTET_STRING, SEQUENCE } = DerTag;

/** The tags with which each encoding's outer SEQUENCE begins. */
const KEY_ENCODINGS: readonly (readonly [label: string, tags: readonly number[]])[] = [
  // PKCS #8, RFC 5958.
  ["PRIVATE KEY", [INTEGER, SEQUENCE, OCTET_STRING]],
  ["ENCRYPTED PRIVATE KEY", [SEQUENCE, OCTET_STRING]],
  // SEC 1, RFC 5915.
  ["EC PRIVATE KEY", [INTEGER, OCTET_STRING]],
  // PKCS #1, RFC 8017. A DSA key has only six integers.
  ["RSA PRIVATE KEY", Array(9).fill(INTEGER)],
  // SubjectPublicKeyInfo, RFC 5280.
  ["PUBLIC KEY", [SEQUENCE, BIT_STRING]],
];

/** Go tries every encoding whatever the label says, so Go tools write all sorts of labels. */
function keyLabel(der: Buffer): string | undefined {
  const parts = derChildren(readDer(der)) ?? [];
  return KEY_ENCODINGS.find(([, tags]) => tags.every((tag, i) => parts[i]?.tag === tag))?.[0];
}
