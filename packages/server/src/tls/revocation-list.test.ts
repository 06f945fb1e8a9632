import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { parseRevocationLists } from "./revocation-list.js";
import { tlsFile } from "./testing/test-tls.js";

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
