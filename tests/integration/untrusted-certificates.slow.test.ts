import { once } from "node:events";
import { createSecureServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { dirname } from "node:path";
import { etcdserverpb } from "@kvorum/api";
import { openTarget } from "@kvorum/backup";
import { messageOf } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { Client } from "@kvorum/client";
import { Relay } from "@kvorum/client/relay";
import {
  afterAll,
  afterEach,
  beforeEach,
  describe,
  expect,
  onTestFinished,
  test,
  vi,
} from "vitest";
import { openTransport } from "../../bench/src/wire/transport.ts";
import { kvorumctl } from "../../packages/ctl/src/ctl/kvorumctl-tool.ts";
import { run } from "../../packages/ctl/src/test-support.ts";
import type { Asker } from "../../packages/server/src/api/ui/cluster-access.ts";
import { RemoteApi } from "../../packages/server/src/api/ui/remote-api.ts";
import { Dialer } from "../../packages/server/src/replication/peer/http/dialer.ts";
import { fileOf, issue, issueCa } from "../../packages/server/src/shared/tls/testing/issue.ts";

/** Everything that dials with TLS trusts the system's CAs, and explains any other certificate. */

const ca = await issueCa();
const own = await issue({ by: ca });
const REACHED = "reached the server";

const server = createSecureServer(
  { ...own, ca: undefined, allowHTTP1: true },
  (request, response) => {
    if (request.httpVersionMajor === 1) response.writeHead(418).end();
    else
      request.stream.respond({ "grpc-status": "12", "grpc-message": REACHED }, { endStream: true });
  },
).listen(0, "127.0.0.1");
await once(server, "listening");
afterAll(() => void server.close());
const { port } = server.address() as AddressInfo;
const url = `https://127.0.0.1:${port}`;
const quick = { endpoints: [url], dialTimeoutMs: 1, onWarning: () => {} };

async function ofClient(options: { tls?: { ca: Buffer } } = {}): Promise<unknown> {
  const client = new Client({ ...quick, ...options });
  return client.kv.get("a").finally(() => client.close());
}

/** Each resolves or rejects with what its user gets to see. */
const DIALERS: Record<string, readonly [remedy: string, dial: () => Promise<unknown>]> = {
  "the client": ["as tls.ca", ofClient],
  "a relay's metrics": ["as tls.ca", () => new Relay(quick).metrics(30_000)],
  kvorumctl: [
    "with --cacert",
    async () => {
      const flags = [`--endpoints=${url}`, "--command-timeout=3s"];
      return (await run(kvorumctl, [...flags, "get", "a"])).err;
    },
  ],
  "the console": [
    "to the console",
    () => {
      const relay = new Relay({ ...quick, caAdvice: "give its CA to the console" });
      const api = new RemoteApi({ relay, clock: nodeClock, isGateway: true });
      const asker = { metadata: new Map() } as unknown as Asker;
      const asked = api.ask(asker, "/a.B/C", new Uint8Array(0), etcdserverpb.StatusResponse);
      return asked.finally(() => api.close());
    },
  ],
  "a peer": [
    "with --peer-trusted-ca-file",
    async () => {
      const dialer = new Dialer({ tls: undefined, clock: nodeClock, dialTimeoutMs: 30_000 });
      const request = dialer.open({
        url,
        path: "/",
        method: "GET",
        headers: {},
        signal: undefined,
      });
      return (await once(request.end(), "response"))[0].resume().statusCode;
    },
  ],
  "the S3 target": [
    "with --backup-s3-ca-file",
    async () => {
      const options = { endpoint: url, region: "here", usesPathStyle: true };
      const target = await openTarget("s3://bucket/prefix", options);
      return target.create("name", Buffer.of(1)).finally(() => target.close());
    },
  ],
  "the bench": [
    "with --cacert",
    async () => {
      const { promise, resolve } = Promise.withResolvers<string>();
      const handlers = { onOpen: () => resolve(REACHED), onBytes() {}, onClosed: resolve };
      const socket = openTransport({ endpoint: `127.0.0.1:${port}`, tls: {}, ...handlers });
      return promise.finally(() => socket.destroy());
    },
  ],
};

const outcomeOf = (dial: () => Promise<unknown>) => dial().then(String, messageOf);
const WAS_REACHED = new RegExp(`${REACHED}|\\b418\\b`);

beforeEach(() => {
  vi.stubEnv("AWS_ACCESS_KEY_ID", "id");
  vi.stubEnv("AWS_SECRET_ACCESS_KEY", "secret");
  vi.stubEnv("AWS_EC2_METADATA_DISABLED", "true");
});
afterEach(() => void vi.unstubAllEnvs());

describe.each(Object.entries(DIALERS))("%s", (_, [remedy, dial]) => {
  test("names an untrusted certificate, and the remedy", async () => {
    const text = `certificate is not trusted (unable to verify the first certificate): give its CA`;
    expect(await outcomeOf(dial)).toContain(`${text} ${remedy}`);
  });

  test("trusts the system's CAs", async () => {
    vi.stubEnv("SSL_CERT_FILE", fileOf(ca.cert));
    expect(await outcomeOf(dial)).toMatch(WAS_REACHED);
  });
});

test("a directory of CAs counts too, but no system's CA counts beside a given one", async () => {
  vi.stubEnv("SSL_CERT_DIR", `/missing:${dirname(fileOf(ca.cert))}`);
  expect(await outcomeOf(ofClient)).toMatch(WAS_REACHED);
  const tls = { ca: Buffer.from((await issueCa()).cert) };
  expect(await outcomeOf(() => ofClient({ tls }))).toContain("is not trusted");
});

test("NODE_TLS_REJECT_UNAUTHORIZED does not put the S3 target's CA file out of force", async () => {
  vi.stubEnv("NODE_TLS_REJECT_UNAUTHORIZED", "0");
  const caFile = fileOf((await issueCa()).cert);
  const options = { endpoint: url, region: "here", usesPathStyle: true, caFile };
  const target = await openTarget("s3://bucket/prefix", options);
  const created = target.create("name", Buffer.of(1)).finally(() => target.close());
  await expect(created).rejects.toThrow("is not trusted");
});

test("the S3 target refuses a server that matches only by its common name", async () => {
  const leaf = await issue({ by: ca, subject: "CN=localhost", hosts: [] });
  const named = createSecureServer({ ...leaf, allowHTTP1: true }, (_, response) => response.end());
  await once(named.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void named.close());
  const endpoint = `https://localhost:${(named.address() as AddressInfo).port}`;
  const options = { endpoint, region: "here", usesPathStyle: true, caFile: fileOf(ca.cert) };
  const target = await openTarget("s3://bucket/prefix", options);
  const created = target.create("name", Buffer.of(1)).finally(() => target.close());
  await expect(created).rejects.toThrow("subjectAltName=DNS:localhost");
});

test.each([
  ["file:///backup", { endpoint: url }, "--backup-s3-endpoint would have no effect on file:"],
  ["s3://bucket", { endpoint: "http://127.0.0.1:1", caFile: "ca" }, "on an http:// endpoint"],
])("a backup at %s refuses the idle option in %j", async (backupUrl, options, text) => {
  await expect(openTarget(backupUrl, options)).rejects.toThrow(text);
});
