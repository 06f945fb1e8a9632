import { generateKeyPairSync } from "node:crypto";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { runProgram } from "@kvorum/base/testing";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { etcdctlEnv, etcdctlVersion, startTestNode, type TestNode } from "../test-node.ts";
import { run } from "../test-support.ts";
import { kvorumctl } from "./kvorumctl-tool.ts";

/** A server whose certificate vouches for itself alone, as --auto-tls makes it. */
let node: TestNode;
let ca: string;
let key: string;
beforeAll(async () => {
  node = await startTestNode("https");
  ca = join(node.directory, "data", "fixtures", "client", "cert.pem");
  key = join(node.directory, "data", "fixtures", "client", "key.pem");
});
afterAll(() => node?.stop());

const QUICK = ["--command-timeout=1s", "--dial-timeout=1s"];
/** A refused certificate is reported only if a handshake has ended before the deadline. */
const FOR_A_HANDSHAKE = ["--command-timeout=5s", "--dial-timeout=5s"];
const etcdctl = await etcdctlVersion();
if (etcdctl === undefined) console.log("skipped: no etcdctl on PATH");
const needsEtcdctl = test.skipIf(etcdctl === undefined);

/** What may be said before an endpoint's address, and the flags, that lead to the server. */
const ways: readonly (readonly [string, () => readonly string[]])[] = [
  ["https://", () => ["--insecure-skip-tls-verify"]],
  ["https://", () => ["--insecure-skip-tls-verify", "--insecure-transport=false"]],
  ["https://", () => [`--cacert=${ca}`]],
  ["", () => [`--cacert=${ca}`]],
  ["", () => ["--insecure-skip-tls-verify"]],
  ["", () => ["--insecure-transport=false", "--insecure-skip-tls-verify"]],
  ["https://", () => [`--cacert=${ca}`, `--cert=${ca}`, `--key=${key}`]],
];
/** The same, and why not. */
const refusals: readonly (readonly [string, () => readonly string[], string])[] = [
  ["https://", () => FOR_A_HANDSHAKE, "self-signed certificate"],
  ["", () => [...FOR_A_HANDSHAKE, "--insecure-transport=false"], "self-signed certificate"],
  ["", () => QUICK, "context deadline exceeded"],
];

describe("a server with a certificate of its own making", () => {
  test.each(ways)("is reached at %s", async (scheme, flags) => {
    const endpoint = `--endpoints=${scheme}${node.endpoint}`;
    const ran = await run(kvorumctl, [endpoint, ...flags(), "put", "a", "b"]);
    expect(ran).toMatchObject({ code: 0, out: "OK\n" });
  });

  test.each(refusals)("is not trusted, or not understood, at %s", async (scheme, flags, reason) => {
    const endpoint = `--endpoints=${scheme}${node.endpoint}`;
    const ran = await run(kvorumctl, [endpoint, ...flags(), "put", "a", "b"]);
    expect(ran.code).toBe(1);
    expect(ran.err).toContain(reason);
  });

  needsEtcdctl("is reached by etcdctl", async () => {
    for (const flags of [
      // Older releases verify nothing and encrypt nothing without the second one.
      ["--insecure-skip-tls-verify", "--insecure-transport=false"],
      [`--cacert=${ca}`],
    ]) {
      const words = [`--endpoints=https://${node.endpoint}`, ...flags, "put", "a", "b"];
      const { stdout } = await runProgram("etcdctl", words, { env: etcdctlEnv() });
      expect(stdout).toBe("OK\n");
    }
  });
});

test.each<[string, Record<string, string>, string]>([
  ["--endpoints=http://a.invalid:1 --cacert=ca get k", {}, "--cacert would have no effect"],
  ["--endpoints=127.0.0.1:1,http://a.invalid:1 get k", { ETCDCTL_KEY: "k" }, "--key would have"],
  ["--endpoints=http://a.invalid:1 --insecure-transport=false get k", {}, "--insecure-transport"],
  ["--endpoints=127.0.0.1:1 make-mirror --dest-cacert=ca http://a.invalid:1", {}, "--dest-cacert"],
  ["--endpoints=127.0.0.1:1 --cacert=ca --insecure-skip-tls-verify get k", {}, "remove one"],
  ["--endpoints=127.0.0.1:1 --password=p get k", {}, "a password is given without a user"],
  ["--endpoints=127.0.0.1:1 --user=a:p --auth-jwt-token=t get k", {}, "--user would have no"],
  ["--endpoints=127.0.0.1:1 get k", { ETCDCTL_CA_FILE: "ca" }, "ETCDCTL_CA_FILE would have no"],
  ["--endpoints=127.0.0.1:1 get k", { ETCDCTL_USERNAME: "a" }, "ETCDCTL_USERNAME would have no"],
  ["--endpoints=127.0.0.1:1 get k", { KVORUMCTL_CACRET: "ca" }, "set KVORUMCTL_CACERT instead"],
  [
    "--endpoints=127.0.0.1:1 --cacert=ca get k",
    { ETCDCTL_INSECURE_SKIP_TLS_VERIFY: "1" },
    "remove one",
  ],
])("%s with %j is refused, since a protection would be lost", async (line, env, text) => {
  const ran = await run(kvorumctl, [...QUICK, ...line.split(" ")], { env });
  expect(ran).toMatchObject({ code: 128, err: expect.stringContaining(text) });
});

test("settings that lose no protection do no harm", async () => {
  const env = { ETCDCTL_CACERT: ca, ETCDCTL_CA_FILE: ca };
  const secure = await run(kvorumctl, [`--endpoints=${node.endpoint}`, "get", "a"], { env });
  expect(secure.code).toBe(0);
  const plain = await startTestNode();
  onTestFinished(() => plain.stop());
  const words = [`--endpoints=http://${plain.endpoint}`, "--insecure-skip-tls-verify", "get", "a"];
  expect(await run(kvorumctl, words)).toMatchObject({ code: 0 });
  const own = { ETCDCTL_BACKUP_DIR: "b", ETCDCTL_CERTS: "c", ETCDCTL_ROOT_PASSWORD: "p" };
  for (const [line, env] of [
    [`--endpoints=${plain.endpoint} get a`, { ...own, ETCDCTL_PASSWORD: "p" }],
    [`--endpoints=http://${plain.endpoint} get a`, { ETCDCTL_CACERT: ca, ETCDCTL_KEY_FILE: "k" }],
    [`--endpoints=${node.endpoint} --insecure-skip-tls-verify get a`, { ETCDCTL_CACERT: ca }],
    ["version", { ETCDCTL_CA_FILE: ca }],
  ] as const) {
    expect(await run(kvorumctl, line.split(" "), { env }), line).toMatchObject({ code: 0 });
  }
});

describe("files that can't be used", () => {
  const put = async (...flags: string[]) => {
    const words = [`--endpoints=https://${node.endpoint}`, ...QUICK, ...flags, "put", "a", "b"];
    const { code, err } = await run(kvorumctl, words);
    return { code, error: err.trimEnd().split("\n").at(-1) };
  };

  test("are named before anything is sent", async () => {
    const text = join(node.directory, "text.pem");
    await writeFile(text, "nothing");
    const other = join(node.directory, "other.pem");
    await writeFile(other, OTHER_KEY);
    expect(await put("--cacert=none.pem")).toEqual({
      code: 128,
      error: "Error: open none.pem: no such file or directory",
    });
    expect(await put(`--cert=${ca}`)).toEqual({
      code: 128,
      error: `Error: KeyFile and CertFile must both be present[key: , cert: ${ca}]`,
    });
    expect(await put(`--cert=${text}`, `--key=${key}`)).toEqual({
      code: 128,
      error: expect.stringContaining(`PEM data in certificate input: ${text} holds no certificate`),
    });
    expect(await put(`--cert=${ca}`, `--key=${text}`)).toEqual({
      code: 128,
      error: expect.stringContaining(`PEM data in key input: ${text} holds no private key`),
    });
    expect(await put(`--cert=${ca}`, `--key=${other}`)).toEqual({
      code: 128,
      error: "Error: tls: private key does not match public key",
    });
    expect(await readFile(key, "utf8")).toContain("EC PRIVATE KEY");
  });
});

const OTHER_KEY = generateKey();

function generateKey(): string {
  const { privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  return privateKey.export({ type: "pkcs8", format: "pem" }).toString();
}
