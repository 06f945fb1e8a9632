import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { createSecureContext, rootCertificates } from "node:tls";
import { expect, onTestFinished, test, vi } from "vitest";
import { scratchDirectory } from "../../testing/index.ts";
import { systemTrustContext } from "./system-trust.ts";

// No test can sign with one of Node's CAs, so this looks at what a context is given.
test.each([
  ["neither variable", [], 1],
  ["SSL_CERT_FILE", ["SSL_CERT_FILE"], 0],
  ["SSL_CERT_DIR", ["SSL_CERT_DIR"], 0],
])("with %s, whether Node's CAs are trusted", (_, names, times) => {
  const directory = scratchDirectory("trust");
  const paths = { SSL_CERT_DIR: directory, SSL_CERT_FILE: join(directory, "ca.pem") };
  writeFileSync(paths.SSL_CERT_FILE, rootCertificates[0]!);
  for (const [name, path] of Object.entries(paths)) {
    vi.stubEnv(name, (names as string[]).includes(name) ? path : "");
  }
  const native = Object.getPrototypeOf(createSecureContext().context);
  const addRoots = vi.spyOn(native, "addRootCerts");
  const addOthers = vi.spyOn(native, "addCACert");
  onTestFinished(() => {
    vi.unstubAllEnvs();
    addRoots.mockRestore();
    addOthers.mockRestore();
  });
  systemTrustContext();
  expect(addRoots).toHaveBeenCalledTimes(times);
  // A CA of the named store counts even if it is one of Node's.
  const given = addOthers.mock.calls.join().replace(/\s/g, "");
  expect(given.includes(rootCertificates[0]!.replace(/\s/g, ""))).toBe(times === 0);
});
