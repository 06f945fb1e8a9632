import { expect, test } from "vitest";
import { recordingLogger } from "../observe/testing/recording-logger.ts";
import { warnOfRefusedCertificates } from "./self-check.ts";
import { createServerTls } from "./server-tls.ts";
import { EXTENSIONS, fileOf, type Issued, issue, issueCa } from "./testing/issue.ts";
import { MUTUAL_TLS } from "./testing/test-tls.ts";

function setUp(trusted: readonly Issued[], leaf: Issued) {
  const lines: string[] = [];
  const logger = recordingLogger((_, message, { purpose, error, remedy }) => {
    lines.push(`${message}; ${purpose}; ${error}; ${remedy}`);
  });
  const trustedCaFile = fileOf(Buffer.concat(trusted.map(({ cert }) => cert)));
  const files = { certFile: fileOf(leaf.cert), keyFile: fileOf(leaf.key), trustedCaFile };
  return { lines, logger, config: { ...MUTUAL_TLS, ...files } };
}

async function check(trusted: Issued[], leaf: Issued, endpoint: "peer" | "client" = "peer") {
  const { lines, ...options } = setUp(trusted, leaf);
  await warnOfRefusedCertificates({ ...options, endpoint });
  return lines.join("\n");
}

const ca = await issueCa();
const middle = await issueCa({ subject: "CN=middle", by: ca });

test("certificates that work, or belong to another CA, get no warning", async () => {
  for (const form of [{}, { subject: "CN=ca" }, { extensions: [EXTENSIONS.nsServer] }]) {
    expect(await check([ca], await issue({ by: ca, ...form }))).toBe("");
  }
  expect(await check([ca], await issue({ by: middle }))).toBe("");
  expect(await check([ca], await issue())).toBe("");
  const server = await issue({ by: ca, extensions: [EXTENSIONS.serverOnly] });
  expect(await check([ca], server, "client")).toBe("");
});

test.each([
  [
    { extensions: [EXTENSIONS.nsServer] },
    /^[^\n]*clientAuth; INVALID_PURPOSE; .*without nsCertType$/,
  ],
  [{ extensions: [EXTENSIONS.serverOnly] }, /"CN=leaf" with clientAuth in extendedKeyUsage/],
  [{ extensions: [EXTENSIONS.anyPurpose] }, /anyExtendedKeyUsage is not enough/],
  [{ extensions: [EXTENSIONS.crlSigning] }, /with digitalSignature in keyUsage/],
  [{ extensions: [EXTENSIONS.unknownCritical] }, /unhandled critical extension; .*as critical/],
  [{ subject: "CN=middle" }, /reissue it with another subject/],
  [{ days: [-2, -1] as const }, /CERT_HAS_EXPIRED.*; renew/],
])("the cause and the remedy are named: %#", async (form, text) => {
  expect(await check([ca], await issue({ by: middle, ...form }))).toMatch(text);
});

test("a common name outside the CA's name constraints is named", async () => {
  const narrow = await issueCa({ extensions: [EXTENSIONS.onlyATest] });
  const leaf = await issue({ by: narrow, subject: "CN=b.test" });
  expect(await check([narrow], leaf)).toMatch(/permitted subtree violation; .*common name/);
});

test("two CAs with one subject get no warning", async () => {
  const twin = await issueCa();
  const found = [await check([ca, twin], await issue({ by: twin }))];
  found.push(await check([ca, twin], await issue({ by: ca })));
  expect(found).toEqual(["", ""]);
});

test("a certificate in the CA file without its issuer is named", async () => {
  const leaf = await issue({ by: ca, extensions: [EXTENSIONS.signing] });
  const pinned = await check([leaf], leaf);
  expect(pinned).toContain("add the issuer to the CA file");
});

test("a listener runs the check when it is set up", async () => {
  const { lines, ...options } = setUp([ca], await issue({ by: ca, days: [-2, -1] }));
  createServerTls({ ...options, endpoint: "client" });
  await expect.poll(() => lines.join()).toContain("client certificate fails verification");
});
