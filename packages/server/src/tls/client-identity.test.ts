import type { DetailedPeerCertificate } from "node:tls";
import { expect, test } from "vitest";
import { ClientIdentityCheck } from "./client-identity.js";
import { MUTUAL_TLS, tlsFile } from "./testing/test-tls.js";

const REVOKED = "FF2002";

/** From the leaf to the root. */
function refusalOf(...serials: string[]): string | undefined {
  const chain = serials.map((serialNumber) => ({ serialNumber }) as DetailedPeerCertificate);
  for (const [i, each] of chain.entries()) each.issuerCertificate = chain[i + 1] ?? each;
  return new ClientIdentityCheck({ ...MUTUAL_TLS, crlFile: tlsFile("crl.der") }).refusalOf(
    chain[0]!,
  );
}

test("a revocation is one of a leaf or of an intermediate, not of the root with that number", () => {
  expect(refusalOf("01", "02", REVOKED)).toBeUndefined();
  expect(refusalOf("01", REVOKED, "02")).toMatch("revoked");
  expect(refusalOf(REVOKED)).toMatch("revoked");
});
