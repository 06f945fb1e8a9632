import "reflect-metadata";
import { KeyObject, randomBytes, webcrypto } from "node:crypto";
import { writeFileSync } from "node:fs";
import { isIP } from "node:net";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import * as x509 from "@peculiar/x509";

/** A certificate with its key. */
export interface Issued {
  /** In PEM, followed by its intermediates. */
  readonly cert: Buffer;
  readonly key: Buffer;
  readonly parsed: x509.X509Certificate;
  readonly keys: webcrypto.CryptoKeyPair;
  readonly isRoot: boolean;
}

export interface IssueOptions {
  readonly subject?: string;
  /** Undefined: it signs itself. */
  readonly by?: Issued;
  /** Default: 127.0.0.1. */
  readonly hosts?: readonly string[];
  readonly extensions?: readonly x509.Extension[];
  /** From and until, in days from now. */
  readonly days?: readonly [number, number];
  readonly hash?: string;
  /** Default: a key on P-256. */
  readonly rsaBits?: number;
  /** Instead of a new key. */
  readonly keys?: webcrypto.CryptoKeyPair;
}

const DAY_MS = 86_400_000;
const extension = (id: string, isCritical: boolean, hex: string) =>
  new x509.Extension(id, isCritical, Buffer.from(hex, "hex"));

export const EXTENSIONS = {
  ca: new x509.BasicConstraintsExtension(true, undefined, true),
  lastCa: new x509.BasicConstraintsExtension(true, 0, true),
  nsServer: extension("2.16.840.1.113730.1.1", false, "03020640"),
  nsEmail: extension("2.16.840.1.113730.1.1", false, "03020520"),
  anyPurpose: new x509.ExtendedKeyUsageExtension(["2.5.29.37.0"]),
  serverOnly: new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.serverAuth]),
  emailOnly: new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.emailProtection]),
  signing: new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
  crlSigning: new x509.KeyUsagesExtension(x509.KeyUsageFlags.cRLSign, true),
  unknownCritical: extension("1.2.3.4", true, "0500"),
  /** Name constraints that permit only the DNS names under "a.test". */
  onlyATest: extension("2.5.29.30", false, "300ca00a30088206612e74657374"),
};

/** An authority key identifier that names this very certificate of the CA. */
export function bySerialOf({ parsed }: Issued): x509.Extension {
  const name = new x509.GeneralNames([{ type: "dn", value: parsed.issuer }]);
  return new x509.AuthorityKeyIdentifierExtension({ name, serialNumber: parsed.serialNumber });
}

/** Makes a certificate without key identifiers, as cfssl does for the CA's own subject. */
export async function issue(options: IssueOptions = {}): Promise<Issued> {
  const { subject = "CN=leaf", by, hosts = ["127.0.0.1"], days = [-1, 1] } = options;
  const { hash = "SHA-256", rsaBits: modulusLength, extensions = [] } = options;
  const publicExponent = Uint8Array.of(1, 0, 1);
  const algorithm = modulusLength
    ? { name: "RSASSA-PKCS1-v1_5", modulusLength, publicExponent, hash }
    : { name: "ECDSA", namedCurve: "P-256" };
  const keys =
    options.keys ?? (await webcrypto.subtle.generateKey(algorithm, true, ["sign", "verify"]));
  const signingKey = (by?.keys ?? keys).privateKey;
  const names = hosts.map((value) => ({ type: isIP(value) ? "ip" : "dns", value }) as const);
  const parsed = await x509.X509CertificateGenerator.create({
    serialNumber: `4${randomBytes(8).toString("hex").slice(1)}`,
    subject,
    issuer: by?.parsed.subject ?? subject,
    notBefore: new Date(Date.now() + days[0] * DAY_MS),
    notAfter: new Date(Date.now() + days[1] * DAY_MS),
    publicKey: keys.publicKey,
    signingKey,
    signingAlgorithm: { name: signingKey.algorithm.name, hash },
    extensions: [
      ...extensions,
      ...(names.length > 0 ? [new x509.SubjectAlternativeNameExtension(names)] : []),
    ],
  });
  return {
    cert: Buffer.from(`${parsed.toString("pem")}\n${by?.isRoot === false ? by.cert : ""}`),
    key: Buffer.from(KeyObject.from(keys.privateKey).export({ type: "pkcs8", format: "pem" })),
    parsed,
    keys,
    isRoot: by === undefined,
  };
}

export function issueCa({ extensions = [], ...options }: IssueOptions = {}): Promise<Issued> {
  const all = [EXTENSIONS.ca, ...extensions];
  return issue({ subject: "CN=ca", hosts: [], ...options, extensions: all });
}

/** A revocation list in DER. */
export async function revoke({ ca, revoked }: Record<"ca" | "revoked", Issued>): Promise<Buffer> {
  const list = await x509.X509CrlGenerator.create({
    issuer: ca.parsed.subject,
    signingKey: ca.keys.privateKey,
    signingAlgorithm: { name: "ECDSA", hash: "SHA-256" },
    entries: [{ serialNumber: revoked.parsed.serialNumber }],
  });
  return Buffer.from(list.rawData);
}

/** The path of a file with this content, which is removed when the test file ends. */
export function fileOf(content: Buffer): string {
  const path = join(scratchDirectory("issued"), "file");
  writeFileSync(path, content);
  return path;
}
