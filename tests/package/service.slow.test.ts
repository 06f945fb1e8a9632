import { spawnSync } from "node:child_process";
import { chmodSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { parse, parseAllDocuments } from "yaml";
import { parseConfig } from "../../packages/server/src/shared/config/parse-config.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));
const folder = scratchDirectory("service");

function read(...path: string[]): string {
  return readFileSync(join(root, ...path), "utf8");
}

const hasSystemd = spawnSync("systemd-analyze", ["--version"]).error === undefined;
if (!hasSystemd) console.log("skipped: systemd-analyze, which checks the unit, is not installed");

test.skipIf(!hasSystemd)("systemd finds nothing wrong with the unit", () => {
  const unit = join(folder, "kvorum.service");
  // The archive is not unpacked there.
  writeFileSync(unit, read("packaging", "kvorum.service").replace("/opt/kvorum/kvorum", "/bin/sh"));
  const { stdout, stderr } = spawnSync("systemd-analyze", ["verify", unit], { encoding: "utf8" });
  const complaints = `${stdout}${stderr}`.split("\n").filter((line) => line.includes(unit));
  expect(complaints).toEqual([]);
});

test("the unit's variables are those of flags", () => {
  const unit = read("packaging", "kvorum.service");
  const pairs = [...unit.matchAll(/^Environment=(\w+)=(.*)$/gm)].map(([, name, value]) => [
    name,
    value,
  ]);
  expect(pairs).not.toEqual([]);
  expect(configOf([], Object.fromEntries(pairs)).member.dataDir).toBe("%S/kvorum/data");
});

test("the unit may write the shipped backup, but names no path on its share, which may be dead", () => {
  const share = fileURLToPath(parse(read("packaging", "kvorum.yaml"))["backup-url"]);
  const settings = read("packaging", "kvorum.service").replace(/^#.*/gm, "");
  expect(settings).not.toContain(share);
  expect(settings).toContain(`\nReadWritePaths=-${dirname(share)}\n`);
});

test("what the image copies is there, and can be executed", () => {
  const copied = /^COPY (.*) \S+$/m.exec(read("Dockerfile"))![1]!.split(" ");
  expect(copied.filter((path) => !existsSync(join(root, path)))).toEqual([]);
  expect(copied).toContain("packaging/container-start");
});

test("a container listens on all addresses and keeps its data in the volume", () => {
  const config = configOf(argumentsOf([]));
  expect(config.listen.clientUrls.map(({ href }) => href)).toEqual(["http://0.0.0.0:2379"]);
  expect(config.clustering.advertiseClientUrls.map(({ href }) => href)).toEqual([
    "http://10.0.0.7:2379",
  ]);
  const volume = /^VOLUME (.*)$/m.exec(read("Dockerfile"))![1]!;
  expect(config.member.dataDir.startsWith(`${volume}/`)).toBe(true);
});

test("flags and variables of the user win over the container's own", () => {
  const given = ["--data-dir", "/data", "--listen-metrics-urls=http://0.0.0.0:9000"];
  const env = {
    ETCD_LISTEN_CLIENT_URLS: "http://0.0.0.0:1",
    ETCD_ADVERTISE_CLIENT_URLS: "http://a:1",
  };
  expect(argumentsOf(["kvorum", ...given], env)).toEqual(given);
  const named = configOf(
    argumentsOf(["--initial-advertise-peer-urls=http://a:2380", "--name=a b"]),
  );
  expect(named.listen.peerUrls.map(({ href }) => href)).toEqual(["http://0.0.0.0:2380"]);
  expect(named.member.name).toBe("a b");
});

test("a container listens to other members as it tells them to call", () => {
  const url = "https://a:2380";
  for (const given of [
    argumentsOf([`--initial-advertise-peer-urls=${url}`]),
    argumentsOf(["--initial-advertise-peer-urls", url]),
    argumentsOf([], { ETCD_INITIAL_ADVERTISE_PEER_URLS: url }),
  ]) {
    expect(given).toContain("--listen-peer-urls=https://0.0.0.0:2380");
  }
});

test.each([
  ["https", ["--advertise-client-urls", "https://a:2379"], {}],
  ["https", ["--cert-file=a.pem"], {}],
  ["https", ["-auto-tls"], {}],
  ["https", [], { ETCD_CERT_FILE: "a.pem" }],
  ["http", ["--auto-tls=false", "--peer-cert-file", "a.pem"], {}],
  ["http", [], { ETCD_AUTO_TLS: "false", ETCD_CERT_FILE: "" }],
])("a container listens to clients with %s after %j %j", (scheme, args, env) => {
  expect(argumentsOf(args, env)).toContain(`--listen-client-urls=${scheme}://0.0.0.0:2379`);
});

test("with TLS a container advertises no name of its own choice", () => {
  expect(() => configOf(argumentsOf(["--auto-tls"]))).toThrow(
    "--advertise-client-urls is required",
  );
});

test("an empty variable makes way for the container's flag", () => {
  const env = { ETCD_DATA_DIR: "" };
  expect(argumentsOf([], env, "printenv ETCD_DATA_DIR || echo unset")).toEqual(["unset"]);
});

test("the image's user is a number, which Kubernetes can tell from root", () => {
  expect(read("Dockerfile")).toMatch(/^USER [1-9]\d*:\d+$/m);
});

test.each(["etcd", "/usr/local/bin/etcd"])("the command %s is the server, called etcd", (name) => {
  const given = argumentsOf([name, "--name=a"], {}, 'printf "%s\\n" "$KVORUM_CALLED_AS" "$@"');
  expect(given).toEqual(["etcd", ...argumentsOf(["--name=a"])]);
});

test("the image that replaces etcd's has no user, entry point or volume, and is not the default", () => {
  const [, commands, etcd, last] = read("Dockerfile").split(/^FROM /m);
  expect(etcd).toMatch(/^commands AS etcd\n.*^CMD \["\/usr\/local\/bin\/etcd"\]$/ms);
  expect(`${commands}${etcd}`).not.toMatch(/^(USER|ENTRYPOINT|VOLUME|HEALTHCHECK)/m);
  expect(last).toMatch(/^ENTRYPOINT/m);
});

test("the compose file's members form one cluster", () => {
  const { services } = parse(read("packaging", "compose.yaml"), { merge: true });
  const members = Object.values<{ environment: Record<string, string> }>(services);
  expectOneCluster(members.map(({ environment }) => environment));
});

test("the StatefulSet's members form one cluster, with mutual TLS", () => {
  const { spec } = parseAllDocuments(read("packaging", "statefulset.yaml")).at(-1)!.toJS();
  const environments = Array.from({ length: spec.replicas }, (_, i) => {
    const fields: Record<string, string> = {
      "metadata.name": `kvorum-${i}`,
      "metadata.namespace": "n",
    };
    const env: Record<string, string> = {};
    for (const { name, value, valueFrom } of spec.template.spec.containers[0].env) {
      const text: string = value ?? fields[valueFrom.fieldRef.fieldPath];
      env[name] = text.replace(/\$\((\w+)\)/g, (_, earlier) => env[earlier]!);
    }
    return env;
  });
  for (const { listen, clientTls, peerTls } of expectOneCluster(environments)) {
    const schemes = [...listen.clientUrls, ...listen.peerUrls].map(({ scheme }) => scheme);
    expect(schemes).toEqual(["https", "https"]);
    expect([clientTls.clientCertAuth, peerTls.clientCertAuth]).toEqual([true, true]);
  }
});

function expectOneCluster(environments: readonly Record<string, string>[]) {
  const configs = environments.map((env) => configOf(argumentsOf([], env), env));
  const urls = configs.flatMap(({ clustering }) => clustering.advertisePeerUrls);
  expect(configs.map(({ clustering }) => clustering.joinUrls)).toEqual(Array(3).fill(urls));
  for (const { compaction } of configs) expect(compaction.autoCompaction.mode).toBe("space");
  return configs;
}

/** What `kvorum` is given in a container that is run with `args`. */
function argumentsOf(
  args: readonly string[],
  env: Record<string, string> = {},
  script = 'printf "%s\\n" "$@"',
): string[] {
  const kvorum = join(folder, "kvorum");
  writeFileSync(kvorum, `#!/bin/sh\n${script}\n`);
  chmodSync(kvorum, 0o755);
  const { stdout, stderr } = spawnSync(join(root, "packaging", "container-start"), args, {
    encoding: "utf8",
    env: { ...env, PATH: `${folder}:${process.env.PATH}` },
  });
  expect(stderr).toBe("");
  return stdout.split("\n").slice(0, -1);
}

function configOf(argv: readonly string[], env: Record<string, string> = {}) {
  const readFile = () => {
    throw new Error("no file is read here");
  };
  const parsed = parseConfig({ argv, env, readFile, defaultHost: "10.0.0.7" });
  if (parsed.kind !== "run") throw new Error(JSON.stringify(parsed));
  return parsed.config;
}
