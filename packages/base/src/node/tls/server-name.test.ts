import type { PeerCertificate } from "node:tls";
import { expect, test } from "vitest";
import { checkServerName } from "./server-name.ts";

function verdict(host: string, subjectaltname: string | undefined, CN = "other") {
  const certificate = { subjectaltname, subject: { CN } } as PeerCertificate;
  return checkServerName(host, certificate) ? "refused" : "accepted";
}

test.each([
  ["m0.store", "DNS:*.store"],
  ["M_0.Store.", "DNS:a, DNS:*.STORE"],
  ["::1", "IP Address:0:0:0:0:0:0:0:1"],
  ["[2001:db8::a]", "IP Address:2001:DB8:0:0:0:0:0:A"],
  ["fe80::1%eth0", "IP Address:FE80:0:0:0:0:0:0:1"],
  ["::ffff:10.0.0.1", "IP Address:10.0.0.1"],
  ["10.0.0.1", "IP Address:0:0:0:0:0:FFFF:A00:1"],
  // Only Node accepts these two.
  ["node-1.a.test", "DNS:node-*.a.test"],
  ["a.test", "DNS:a.test."],
])("%s matches %s", (host, names) => {
  expect(verdict(host, names)).toBe("accepted");
});

test.each([
  ["store", "DNS:*.store"],
  [".store", "DNS:*.store"],
  ["a.m0.store", "DNS:*.store"],
  ["m0.restore", "DNS:*.store"],
  ["m0.store", "DNS:m*.store"],
  ["m0.store", "DNS:m0.*"],
  ["store", "DNS:*"],
  ["m0.kv", 'DNS:"*.\\u212av"'],
  ["m0.store", 'URI:"a\\u002c DNS:*.store"'],
  ["m0.store", "email:*.store"],
  ["10.0.0.1", "DNS:*.0.0.1, DNS:10.0.0.1"],
  ["::1", "IP Address:0:0:0:0:0:0:0:2, DNS:::1"],
  ["::1", "IP Address:<invalid length=5>"],
])("%s does not match %s", (host, names) => {
  expect(verdict(host, names)).toBe("refused");
});

test("the common name never counts", () => {
  expect(verdict("a.test", undefined, "a.test")).toBe("refused");
  expect(verdict("a.test", "IP Address:10.0.0.1", "a.test")).toBe("refused");
  expect(verdict("a.test", "DNS:b.test", "a.test")).toBe("refused");
  expect(verdict("m0.store", undefined, "*.store")).toBe("refused");
  expect(verdict("::1", undefined, "::1")).toBe("refused");
});
