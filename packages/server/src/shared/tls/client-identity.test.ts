import { X509Certificate } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { DetailedPeerCertificate } from "node:tls";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { ClientIdentityCheck } from "./client-identity.ts";
import { MUTUAL_TLS, tlsFile } from "./testing/test-tls.ts";

const blocksOf = (name: string) =>
  readFileSync(tlsFile(name), "latin1").split(/(?=-----BEGIN)/) as [string, string, string, string];

const [FIRST, SECOND, MIDDLE, ROOT] = blocksOf("tiers.pem");
const [FIRST_REVOKED, MIDDLE_REVOKED, ANOTHER_OF_ROOT, OF_SIBLING] = blocksOf("tiers-crls.pem");

/** @param certificates from the leaf to the root */
function refusalOf(certificates: string[], lists: string[]): string | undefined {
  const directory = scratchDirectory("crl");
  const crlFile = join(directory, "crl");
  writeFileSync(crlFile, lists.join(""));
  const chain = certificates.map(
    (pem) => new X509Certificate(pem).toLegacyObject() as DetailedPeerCertificate,
  );
  for (const [i, each] of chain.entries()) each.issuerCertificate = chain[i + 1] ?? each;
  const trustedCaFile = join(directory, "ca");
  writeFileSync(trustedCaFile, MIDDLE + ROOT);
  return new ClientIdentityCheck({ ...MUTUAL_TLS, crlFile, trustedCaFile }).refusalOf(chain[0]!);
}

test("a revocation applies to one certificate, not to others in the chain with its serial number", () => {
  expect(refusalOf([FIRST, MIDDLE, ROOT], [FIRST_REVOKED])).toMatch("1000 revoked");
  expect(refusalOf([SECOND, MIDDLE, ROOT], [FIRST_REVOKED])).toBeUndefined();
  expect(refusalOf([SECOND, MIDDLE, ROOT], [ANOTHER_OF_ROOT])).toBeUndefined();
  expect(refusalOf([SECOND, MIDDLE, ROOT], [FIRST_REVOKED, OF_SIBLING])).toBeUndefined();
  expect(refusalOf([SECOND, MIDDLE, ROOT], [MIDDLE_REVOKED])).toMatch("1000 revoked");
});

test("the list of an authority that is not in the chain is matched by serial numbers", () => {
  expect(refusalOf([SECOND], [ANOTHER_OF_ROOT])).toMatch("1001 revoked");
  expect(refusalOf([SECOND, MIDDLE, ROOT], [ANOTHER_OF_ROOT, OF_SIBLING])).toMatch("1001 revoked");
});

test("every list of a file counts", () => {
  expect(refusalOf([FIRST, MIDDLE, ROOT], [ANOTHER_OF_ROOT, FIRST_REVOKED])).toMatch("revoked");
});

test("a certificate whose issuer can't be read is refused, and nothing is thrown", () => {
  const indefinite = { raw: Buffer.of(0x30, 0x80, 0, 0), serialNumber: "01" };
  const check = new ClientIdentityCheck({ ...MUTUAL_TLS, crlFile: tlsFile("crl.der") });
  expect(check.refusalOf(indefinite as DetailedPeerCertificate)).toMatch("malformed");
});
