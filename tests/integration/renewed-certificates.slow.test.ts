import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createSecureServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { Client, type TlsOptions } from "@kvorum/client";
import { expect, onTestFinished, test } from "vitest";
import { readTls } from "../../packages/ctl/src/ctl/security.ts";
import { commonNameOf } from "../../packages/server/src/shared/tls/common-name.ts";
import { fileOf, issue, issueCa } from "../../packages/server/src/shared/tls/testing/issue.ts";

const ca = await issueCa();
const own = await issue({ by: ca });
const first = await issue({ by: ca, subject: "CN=first" });
const second = await issue({ by: ca, subject: "CN=second" });

/** A client of a server that responds to each call with the caller's name, and then hangs up. */
async function connect(tls: TlsOptions | undefined) {
  const options = { cert: own.cert, key: own.key, ca: ca.cert, requestCert: true };
  let closed: Promise<unknown> | undefined;
  const server = createSecureServer(options, ({ stream, socket }) => {
    const message = `hello ${commonNameOf(socket)}`;
    stream.respond({ "grpc-status": "12", "grpc-message": message }, { endStream: true });
    closed = once(stream.session!, "close");
    stream.session!.close();
  }).listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const warnings: string[] = [];
  const client = new Client({
    endpoints: [`https://127.0.0.1:${(server.address() as AddressInfo).port}`],
    tls,
    dialTimeoutMs: 200,
    onWarning: (text) => warnings.push(text),
  });
  onTestFinished(() => client.close());
  const call = async () => {
    await closed;
    return client.kv.get("a").then(String, String);
  };
  return { call, warnings };
}

test("kvorumctl reads its files for each connection, and keeps the last good ones", async () => {
  const files = { cert: fileOf(first.cert), key: fileOf(first.key), cacert: fileOf(ca.cert) };
  const flags = { ...files, insecureTransport: true, insecureSkipVerify: false };
  const { call, warnings } = await connect(
    await readTls({ ...flags, endpoints: [], prefix: "--" }),
  );
  expect(await call()).toContain("hello first");
  writeFileSync(files.cert, second.cert);
  expect(await call()).toContain("hello first");
  expect(await call()).toContain("hello first");
  expect(warnings).toEqual([expect.stringContaining("does not match public key; keeping the old")]);
  writeFileSync(files.key, second.key);
  expect(await call()).toContain("hello second");
  writeFileSync(files.cacert, (await issueCa({ subject: "CN=other" })).cert);
  expect(await call()).toMatch(/unable to verify|self-signed/);
});

test("without a CA to fall back on, a failed reload fails the connection", async () => {
  let authority: unknown = "";
  const reload = () => ({ ca: authority as Buffer, cert: first.cert, key: first.key });
  const { call } = await connect({ reload });
  expect(await call()).toMatch(/failed to reload the certificates: .*ca holds no certificate/);
  authority = ca.cert;
  await expect.poll(call).toContain("hello first");
});

test("an expired client certificate is named, since the server only hangs up", async () => {
  const { cert, key } = await issue({ by: ca, days: [-2, -1] });
  const { call, warnings } = await connect({ ca: ca.cert, cert, key });
  expect(await call()).not.toContain("hello");
  expect(warnings).toEqual([expect.stringContaining("the client certificate expired on")]);
});
