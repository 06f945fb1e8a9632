import { once } from "node:events";
import { createSecureServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { connect } from "node:tls";
import { nodeClock } from "@kvorum/base/node";
import { Client } from "@kvorum/client";
import { readMetrics } from "@kvorum/client/relay";
import { describe, expect, onTestFinished, test } from "vitest";
import { Dialer } from "../../packages/server/src/replication/peer/http/dialer.ts";
import type { TlsConfig } from "../../packages/server/src/shared/config/config.ts";
import { recordingLogger } from "../../packages/server/src/shared/observe/testing/recording-logger.ts";
import { commonNameOf } from "../../packages/server/src/shared/tls/common-name.ts";
import { createDialTls } from "../../packages/server/src/shared/tls/dial-tls.ts";
import { createServerTls } from "../../packages/server/src/shared/tls/server-tls.ts";
import {
  EXTENSIONS,
  fileOf,
  type Issued,
  type IssueOptions,
  issue,
  issueCa,
  revoke,
} from "../../packages/server/src/shared/tls/testing/issue.ts";
import { MUTUAL_TLS } from "../../packages/server/src/shared/tls/testing/test-tls.ts";

/** Certificates that Go accepts and Node does not, at every place that verifies one. */

interface Setting {
  readonly ca: Issued;
  readonly leaf: Issued;
  readonly config?: Partial<TlsConfig>;
  /** The name under which a server is called. Default: 127.0.0.1. */
  readonly host?: string;
  readonly maxVersion?: "TLSv1.2";
}

const ACCEPTED = "accepted";
/** Lets the test's own end present weak certificates. */
const ciphers = "DEFAULT:@SECLEVEL=0";

/** What the peer port makes of a caller with this certificate. */
async function atListener({ ca, leaf, config, maxVersion }: Setting): Promise<string> {
  let settle = (_: string) => {};
  const verdict = new Promise<string>((resolve) => (settle = resolve));
  const logger = recordingLogger((_, message, { error }) => {
    if (message.startsWith("rejected")) settle(String(error));
  });
  const all = { ...MUTUAL_TLS, trustedCaFile: fileOf(ca.cert), ...config };
  const resolver = { namesOf: async () => ["m0.store"], addressesOf: async () => [] };
  const server = createServerTls({ config: all, logger, endpoint: "peer", resolver })
    .createServer((socket) => {
      settle(commonNameOf(socket) === undefined ? "admitted without a user" : ACCEPTED);
      socket.destroy();
    })
    .listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const { cert, key } = leaf;
  const options = { cert, key, ciphers, maxVersion, rejectUnauthorized: false };
  const socket = connect({ host: "127.0.0.1", port, ...options }).on("error", () => {});
  return verdict.finally(() => socket.destroy());
}

async function serve({ leaf: { cert, key }, maxVersion }: Setting): Promise<string> {
  const options = { cert, key, ciphers, maxVersion, allowHTTP1: true };
  const server = createSecureServer(options, (request, response) => {
    if (request.url === "/metrics") return void response.end(ACCEPTED);
    request.stream.respond({ "grpc-status": "12", "grpc-message": ACCEPTED }, { endStream: true });
  }).listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  return `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** What a member makes of a peer that presents this certificate. */
async function atDialer(setting: Setting): Promise<string> {
  const { ca, config, host } = setting;
  const logger = recordingLogger(() => {});
  const tls = createDialTls({ ...MUTUAL_TLS, trustedCaFile: fileOf(ca.cert), ...config }, logger);
  const request = new Dialer({ tls, clock: nodeClock, dialTimeoutMs: 60_000 }).open({
    url: await serve(setting),
    path: "/metrics",
    method: "GET",
    // Node verifies the name in this header.
    headers: host === undefined ? {} : { host },
    signal: undefined,
  });
  onTestFinished(() => void request.destroy());
  return once(request.end(), "response").then(() => ACCEPTED, String);
}

function clientOptions({ ca, host }: Setting) {
  const tls = { ca: ca.cert, ...(host === undefined ? {} : { serverName: host }) };
  return { tls, onWarning: () => {} };
}

async function atClient(setting: Setting): Promise<string> {
  const endpoints = [await serve(setting)];
  const client = new Client({ endpoints, dialTimeoutMs: 1, ...clientOptions(setting) });
  onTestFinished(() => client.close());
  const outcome = await client.kv.get("a").then(String, String);
  return outcome.endsWith(ACCEPTED) ? ACCEPTED : outcome;
}

async function atMetrics(setting: Setting): Promise<string> {
  const options = { ...clientOptions(setting), timeoutMs: 60_000, clock: nodeClock };
  return readMetrics(await serve(setting), options).catch(String);
}

const CALLERS = [atDialer, atClient, atMetrics];
const EVERYWHERE = [atListener, ...CALLERS];

async function expectAt(places: typeof EVERYWHERE, setting: Setting, verdict: RegExp) {
  for (const place of places) expect(await place(setting), place.name).toMatch(verdict);
}

const OK = /^accepted$/;
const BAD_CHAIN =
  /certificate|CERT|PURPOSE|UNSPECIFIED|INVALID_CA|SIGNATURE|subtree|extension|weak/;
const BAD_NAME = /does not match|valid for|authentication failed/;

const FORMS: [string, IssueOptions & { host?: string }][] = [
  ["the subject of its CA", { subject: "CN=ca" }],
  ["the subject of its CA and a key usage", { subject: "CN=ca", extensions: [EXTENSIONS.signing] }],
  ["an nsCertType for something else", { extensions: [EXTENSIONS.nsEmail] }],
  ["anyExtendedKeyUsage", { extensions: [EXTENSIONS.anyPurpose] }],
  ["a wildcard before one label", { hosts: ["*.store"], host: "m0.store" }],
];

describe.each(FORMS)("a certificate with %s", (_, form) => {
  async function settingOf(changes: { leaf?: IssueOptions; ca?: IssueOptions } = {}) {
    const ca = await issueCa(changes.ca);
    const extensions = [...(form.extensions ?? []), ...(changes.leaf?.extensions ?? [])];
    const leaf = await issue({ by: ca, ...form, ...changes.leaf, extensions });
    return { ca, leaf, ...(form.host === undefined ? {} : { host: form.host }) };
  }

  test("is accepted", async () => {
    await expectAt(EVERYWHERE, await settingOf(), OK);
    await expectAt(EVERYWHERE, { ...(await settingOf()), maxVersion: "TLSv1.2" }, OK);
  });

  test("is refused if it is forged", async () => {
    const forger = await issueCa();
    // With an unknown root in the chain, OpenSSL's last error is that of the purpose.
    const stranger = await issueCa({ subject: "CN=stranger" });
    const withRoots = [forger, stranger].map((root) => ({ ...root, isRoot: false }));
    for (const by of [forger, ...withRoots, undefined]) {
      await expectAt(EVERYWHERE, await settingOf({ leaf: { by } }), BAD_CHAIN);
    }
  });

  test.each<[string, Parameters<typeof settingOf>[0]]>([
    ["it has expired", { leaf: { days: [-2, -1] } }],
    ["it is not yet valid", { leaf: { days: [1, 2] } }],
    ["its CA has expired", { ca: { days: [-2, -1] } }],
    ["it is signed with SHA-1", { leaf: { hash: "SHA-1" } }],
    ["its CA has a weak key", { ca: { rsaBits: 512 } }],
    [
      "it has an unknown critical extension",
      { leaf: { extensions: [EXTENSIONS.unknownCritical] } },
    ],
    ["its CA has one", { ca: { extensions: [EXTENSIONS.unknownCritical] } }],
    ["its CA is for e-mail", { ca: { extensions: [EXTENSIONS.emailOnly] } }],
    ["its CA may not sign certificates", { ca: { extensions: [EXTENSIONS.crlSigning] } }],
    [
      "its CA may not use its names",
      { ca: { extensions: [EXTENSIONS.onlyATest] }, leaf: { hosts: ["127.0.0.1", "*.store"] } },
    ],
  ])("is refused if %s", async (_, changes) => {
    // The client's verdict comes from the same code, and its retries take time.
    await expectAt([atListener, atDialer, atMetrics], await settingOf(changes), BAD_CHAIN);
  });

  test("is refused if its issuer is no CA", async () => {
    const ca = await issue({ subject: "CN=ca" });
    await expectAt(EVERYWHERE, { ...(await settingOf({ leaf: { by: ca } })), ca }, BAD_CHAIN);
  });

  test("is refused if it is revoked", async () => {
    const setting = await settingOf();
    const crlFile = fileOf(await revoke({ ca: setting.ca, revoked: setting.leaf }));
    await expectAt([atListener, atDialer], { ...setting, config: { crlFile } }, /revoked/);
  });

  test("is refused for another name", async () => {
    const leaf = { hosts: ["127.0.0.9", "*.other"] };
    await expectAt(EVERYWHERE, await settingOf({ leaf }), BAD_NAME);
    for (const config of [{ allowedCommonNames: ["x"] }, { allowedHostnames: ["a.m0.store"] }]) {
      await expectAt([atListener, atDialer], { ...(await settingOf()), config }, BAD_NAME);
    }
  });
});

test.each<IssueOptions>([
  { subject: "CN=ca", extensions: [EXTENSIONS.emailOnly] },
  { subject: "CN=ca", extensions: [EXTENSIONS.crlSigning] },
  { extensions: [EXTENSIONS.nsEmail, EXTENSIONS.emailOnly] },
  { extensions: [EXTENSIONS.nsEmail, EXTENSIONS.crlSigning] },
])("a certificate for another use stays refused: %#", async (form) => {
  const ca = await issueCa();
  await expectAt(EVERYWHERE, { ca, leaf: await issue({ by: ca, ...form }) }, BAD_CHAIN);
});

test("a certificate for servers only is refused from a client", async () => {
  const ca = await issueCa();
  const leaf = await issue({ by: ca, subject: "CN=ca", extensions: [EXTENSIONS.serverOnly] });
  await expectAt(CALLERS, { ca, leaf }, OK);
  expect(await atListener({ ca, leaf })).toBe("INVALID_PURPOSE");
});

test("an intermediate in the CA file vouches until it is revoked", async () => {
  const root = await issueCa({ subject: "CN=root" });
  const middle = await issueCa({ by: root });
  const ca = { ...middle, cert: Buffer.concat([middle.cert, root.cert]) };
  const leaf = await issue({ by: middle, extensions: [EXTENSIONS.nsEmail] });
  await expectAt(EVERYWHERE, { ca, leaf }, OK);
  const config = { crlFile: fileOf(await revoke({ ca: root, revoked: middle })) };
  await expectAt([atListener, atDialer], { ca, leaf, config }, /revoked/);
  const namesake = await issue({ by: { ...middle, isRoot: true }, subject: "CN=ca" });
  await expectAt([atListener, atDialer], { ca, leaf: namesake, config }, BAD_CHAIN);
});

test("a look-alike that is sent first does not hide a revoked intermediate", async () => {
  const ca = await issueCa({ subject: "CN=root" });
  const middle = await issueCa({ by: ca });
  const leaf = await issue({ by: middle });
  const unrelated = { crlFile: fileOf(await revoke({ ca, revoked: await issueCa({ by: ca }) })) };
  await expectAt([atListener, atDialer], { ca, leaf, config: unrelated }, OK);

  const config = { crlFile: fileOf(await revoke({ ca, revoked: middle })) };
  const forger = await issueCa({ subject: "CN=root" });
  // OpenSSL passes over an expired issuer, but Node reports it as the chain.
  for (const sameKey of [{}, { keys: middle.keys }]) {
    const decoy = await issueCa({ by: forger, days: [-2, -1], ...sameKey });
    const cert = Buffer.from(`${leaf.parsed.toString("pem")}\n${decoy.cert}${middle.cert}`);
    await expectAt([atListener, atDialer], { ca, leaf: { ...leaf, cert }, config }, /revo/);
  }
});

test("an allowed host name matches a wildcard before one label", async () => {
  const ca = await issueCa();
  const leaf = await issue({ by: ca, hosts: ["*.store", "127.0.0.1"] });
  const config = { allowedHostnames: ["m0.store"] };
  await expectAt([atListener, atDialer], { ca, leaf, config }, OK);
});

test("an IPv6 address is verified", async () => {
  const ca = await issueCa();
  const leaf = await issue({ by: ca, hosts: ["::1"] });
  await expectAt([atClient, atMetrics], { ca, leaf, host: "::1" }, OK);
  await expectAt([atClient, atMetrics], { ca, leaf, host: "::2" }, BAD_NAME);
});

test("a server that matches by common name alone is refused, with the remedy", async () => {
  const ca = await issueCa();
  const leaf = await issue({ by: ca, subject: "CN=m0.store", hosts: [] });
  await expectAt(CALLERS, { ca, leaf, host: "m0.store" }, /subjectAltName=DNS:m0.store/);
});

test("the log has OpenSSL's reason where Node has no code for it", async () => {
  const ca = await issueCa({ extensions: [EXTENSIONS.onlyATest] });
  const leaf = await issue({ by: ca, hosts: ["b.test"] });
  expect(await atListener({ ca, leaf })).toBe("UNSPECIFIED: permitted subtree violation");
});
