import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { issuerOf, parseRevocationLists } from "./revocation-list.ts";
import { tlsFile } from "./testing/test-tls.ts";

const serialsIn = (name: string) =>
  parseRevocationLists(readFileSync(tlsFile(name))).map(({ serials }) => [...serials]);

test("a revocation list is read from DER and PEM, and nothing else", () => {
  expect(serialsIn("crl.der")).toEqual([["FF2002"]]);
  expect(serialsIn("crl-empty.pem")).toEqual([[]]);
  const der = readFileSync(tlsFile("crl.der"));
  for (let length = 0; length < der.length; length++) {
    expect(() => parseRevocationLists(der.subarray(0, length))).toThrow(/malformed/);
  }
  expect(() => serialsIn("ca.pem")).toThrow(/malformed/);
});

test("an issuer is the same whatever the type of its name's text", () => {
  const pem = readFileSync(tlsFile("tiers-crls.pem"), "latin1").split("-----")[2]!;
  const der = Buffer.from(pem, "base64");
  const PRINTABLE_STRING = 0x13;
  der[der.indexOf("middle") - 2] = PRINTABLE_STRING;
  const { raw } = new X509Certificate(readFileSync(tlsFile("tiers.pem")));
  expect(parseRevocationLists(der)[0]!.issuer).toBe(issuerOf(raw));
});
