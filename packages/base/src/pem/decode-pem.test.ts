import { createPrivateKey, generateKeyPairSync } from "node:crypto";
import { describe, expect, test } from "vitest";
import { decodePem, type PemContent } from "./decode-pem.js";

const { privateKey, publicKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
const pem = privateKey.export({ type: "pkcs8", format: "pem" }).toString();
const der = privateKey.export({ type: "pkcs8", format: "der" });
const indented = pem.replaceAll(/^(?=.)/gm, "  ");

describe("a key is read however it was saved", () => {
  test.each<[string, Buffer]>([
    ["as it is", Buffer.from(pem)],
    ["with a byte order mark", Buffer.from(`\ufeff${pem}`)],
    ["with CRLF", Buffer.from(pem.replaceAll("\n", "\r\n"))],
    ["with CR", Buffer.from(pem.replaceAll("\n", "\r"))],
    ["in UTF-16LE", Buffer.from(`\ufeff${pem}`, "utf16le")],
    ["in UTF-16BE", Buffer.from(`\ufeff${pem}`, "utf16le").swap16()],
    ["behind text of any encoding", Buffer.from(`subject: Büro\n${pem}`, "latin1")],
    ["indented", Buffer.from(indented)],
  ])("%s", (_, bytes) => {
    const decoded = decodePem(bytes, "private key");
    if (decoded.kind !== "pem") throw new Error(decoded.message);
    expect(createPrivateKey(decoded.bytes).equals(privateKey)).toBe(true);
  });
});

const encrypted = { cipher: "aes-256-cbc", passphrase: "secret" };
const PKCS12_HEAD = [0x30, 0x05, 0x02, 0x01, 0x03, 0x05, 0x00];

describe("a file that can't be used says what it is instead", () => {
  test.each<[string, PemContent, string | Buffer, RegExp]>([
    ["none", "certificate", "nothing", /^holds no certificate in PEM; .*-----BEGIN CERTIFICATE/],
    ["none", "private key", "", /^holds no private key in PEM/],
    ["error", "private key", der, /^is in DER, .*openssl pkey -inform DER/],
    ["error", "certificate", der, /openssl x509 -inform DER/],
    ["error", "private key", Buffer.from(PKCS12_HEAD), /^is PKCS #12: .*-nocerts/],
    [
      "error",
      "private key",
      privateKey.export({ type: "pkcs8", format: "pem", ...encrypted }),
      /^holds a key that a password protects: .*openssl pkey/,
    ],
    [
      "error",
      "private key",
      privateKey.export({ type: "sec1", format: "pem", ...encrypted }),
      /^holds a key that a password protects/,
    ],
    ["error", "certificate", pem, /^holds no certificate but PRIVATE KEY/],
    [
      "error",
      "private key",
      publicKey.export({ type: "spki", format: "pem" }),
      /^holds no private key but PUBLIC KEY/,
    ],
    ["error", "private key", pem.replaceAll("-----", "—–"), /^has typographic dashes/],
    ["error", "private key", Buffer.from(pem, "utf16le"), /^is UTF-16 without a byte order mark/],
  ])("%s, wanted: a %s", (kind, wanted, content, message) => {
    const decoded = decodePem(Buffer.from(content as Buffer), wanted);
    expect(decoded).toMatchObject({ kind, message: expect.stringMatching(message) });
  });
});
