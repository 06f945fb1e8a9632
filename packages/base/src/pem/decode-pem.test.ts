import { createPrivateKey, generateKeyPairSync } from "node:crypto";
import { describe, expect, test } from "vitest";
import { decodePem, type PemContent } from "./decode-pem.ts";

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
    ["behind text of any encoding", Buffer.from(`subject: Büro\n${pem}`, "latin1")],
    ["indented", Buffer.from(indented)],
  ])("%s", (_, bytes) => {
    const decoded = decodePem(bytes, "private key");
    if (decoded.kind !== "pem") throw new Error(decoded.message);
    expect(createPrivateKey(decoded.bytes).equals(privateKey)).toBe(true);
  });
});

const encrypted = { cipher: "aes-256-cbc", passphrase: "secret" };

describe("a file that can't be used says what it is instead", () => {
  test.each<[PemContent, string | Buffer, RegExp]>([
    ["certificate", "nothing", /^holds no certificate in PEM: .*-----BEGIN/],
    ["private key", "", /^holds no private key in PEM/],
    ["private key", der, /^holds no private key in PEM: .*openssl converts DER/],
    [
      "private key",
      privateKey.export({ type: "pkcs8", format: "pem", ...encrypted }),
      /^holds a key that a password protects: .*openssl pkey/,
    ],
    [
      "private key",
      privateKey.export({ type: "sec1", format: "pem", ...encrypted }),
      /^holds a key that a password protects/,
    ],
    ["certificate", pem, /^holds no certificate but PRIVATE KEY/],
    [
      "private key",
      publicKey.export({ type: "spki", format: "pem" }),
      /^holds no private key but PUBLIC KEY/,
    ],
    ["private key", Buffer.from(`\ufeff${pem}`, "utf16le"), /in PEM: give UTF-8 text/],
  ])("wanted: a %s", (wanted, content, message) => {
    const decoded = decodePem(Buffer.from(content as Buffer), wanted);
    expect(decoded).toMatchObject({ kind: "error", message: expect.stringMatching(message) });
  });
});
