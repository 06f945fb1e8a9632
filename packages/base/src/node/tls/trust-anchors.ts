import { X509Certificate } from "node:crypto";

/** Matches at the start of a line or of an appended file; anywhere else it is commented out. */
const CERTIFICATE =
  /^(?:\xef\xbb\xbf)?-----BEGIN CERTIFICATE-----[^-]*(-----END CERTIFICATE-----)?/gm;

/** For servers and for clients: each identifier as text and in DER. Source: RFC 5280, 4.2.1.12. */
const PURPOSES = [
  ["1.3.6.1.5.5.7.3.1", "06082b06010505070301"],
  ["1.3.6.1.5.5.7.3.2", "06082b06010505070302"],
] as const;

/**
 * Makes every certificate in a CA file a trust anchor, as it is in Go. OpenSSL ends a chain only at
 * a root, or at a certificate that is marked as trusted (`openssl x509 -addtrust`).
 *
 * Rejected: Node's option `allowPartialTrustChain`, which its TLS servers ignore.
 * @param pem as `decodePem` gives it
 * @param warn is told of a corrupt certificate, which is left out. OpenSSL would silently stop
 *   there, and trust none of the later ones.
 * @throws Error if all are corrupt. Both texts are worded to follow the file name.
 */
export function asTrustAnchors(pem: Buffer, warn: (text: string) => void): Buffer {
  let count = 0;
  const corrupt: number[] = [];
  const text = pem.toString("latin1").replace(CERTIFICATE, (one, end?: string) => {
    count++;
    // Go skips a truncated certificate; OpenSSL would lose the next one as well.
    if (end === undefined) return "";
    try {
      return marked(one.slice(one.indexOf("-")));
    } catch {
      corrupt.push(count);
      return "";
    }
  });
  if (corrupt.length > 0) {
    const problem = `has a corrupt certificate, number ${corrupt.join(", ")}: replace or remove it`;
    if (!/^-----BEGIN (TRUSTED )?CERTIFICATE-----/m.test(text)) throw new Error(problem);
    warn(problem);
  }
  return Buffer.from(text, "latin1");
}

function marked(text: string): string {
  const certificate = new X509Certificate(text);
  // The mark takes the place of the certificate's own purposes, so it names no others.
  const own: readonly string[] | undefined = certificate.keyUsage;
  const purposes = PURPOSES.filter(([id]) => own?.includes(id) ?? true);
  if (certificate.subject === certificate.issuer || purposes.length === 0) return text;
  const trust = sequence(sequence(Buffer.from(purposes.map(([, der]) => der).join(""), "hex")));
  const lines = Buffer.concat([certificate.raw, trust])
    .toString("base64")
    .match(/.{1,64}/g)!;
  return [
    "-----BEGIN TRUSTED CERTIFICATE-----",
    ...lines,
    "-----END TRUSTED CERTIFICATE-----",
  ].join("\n");
}

/** Encodes a DER SEQUENCE; `content` must be shorter than 128 bytes. */
function sequence(content: Buffer): Buffer {
  return Buffer.concat([Buffer.of(0x30, content.length), content]);
}
