import { createPrivateKey, createPublicKey, generateKeyPairSync } from "node:crypto";
import { createSecureContext, rootCertificates } from "node:tls";
import { expect, test } from "vitest";
import { decodePem, type PemContent } from "./decode-pem.ts";

const rsa = generateKeyPairSync("rsa", { modulusLength: 1024 });
const ec = generateKeyPairSync("ec", { namedCurve: "P-256" });
const ed = generateKeyPairSync("ed25519");
const labelled = (pem: string | Buffer, label: string) =>
  String(pem).replaceAll(/(?<=-----(BEGIN|END) )[^-]+/g, label);

function read(text: string, wanted: PemContent): string {
  const decoded = decodePem(Buffer.from(text), wanted);
  return decoded.kind === "pem" ? decoded.bytes.toString() : decoded.message;
}

test.each([
  ["pkcs1", rsa],
  ["pkcs8", rsa],
  ["sec1", ec],
  ["pkcs8", ec],
  ["pkcs8", ed],
] as const)("a key in %s is read under any label", (type, { privateKey }) => {
  const pem = privateKey.export({ type, format: "pem" });
  for (const kind of ["", "RSA ", "EC ", "ECDSA ", "ED25519 ", "Ed25519 "]) {
    const key = read(labelled(pem, `${kind}PRIVATE KEY`), "private key");
    expect(createPrivateKey(key).equals(privateKey)).toBe(true);
    expect(() => createSecureContext({ key })).not.toThrow();
  }
});

test("a public key is read under the label of its algorithm", () => {
  const pem = labelled(ec.publicKey.export({ type: "spki", format: "pem" }), "EC PUBLIC KEY");
  expect(createPublicKey(read(pem, "public key")).equals(ec.publicKey)).toBe(true);
});

const clean = read(`${rootCertificates[0]}\n${rootCertificates[1]}\n`, "certificate");

test.each([
  ["empty lines", clean.replaceAll("\n", "\n\n")],
  ["line ends that were converted twice", clean.replaceAll("\n", "\r\r\n")],
  ["spaces at the ends of lines", clean.replaceAll("\n", " \t\n")],
  ["one long line", clean.replaceAll(/(?<!-)\n(?!-)/g, "")],
  ["headers", clean.replaceAll(/BEGIN.*\n/g, "$&Comment: renewed\n\n")],
])("blocks with %s read like clean ones", (_, text) => {
  expect(read(text, "certificate").replaceAll(/\n+(?=-----BEGIN|$)/g, "\n")).toBe(clean);
});

test("a commented-out or corrupt block is left as it is", () => {
  for (const text of [`#${clean}`, clean.replace("\nMII", "\n\n!II")]) {
    expect(read(text, "certificate")).toBe(text);
  }
});

test("a key that no label makes usable is named", () => {
  const encrypted = { cipher: "aes-256-cbc", passphrase: "secret" };
  const pem = ec.privateKey.export({ type: "pkcs8", format: "pem", ...encrypted });
  expect(read(labelled(pem, "EC PRIVATE KEY"), "private key")).toContain("a password protects");
  const ssh = labelled(
    "-----BEGIN X-----\nb3BlbnNzaC1rZXktdjEA\n-----END X-----\n",
    "OPENSSH PRIVATE KEY",
  );
  expect(read(ssh, "private key")).toContain("no private key but OPENSSH PRIVATE KEY");
});
