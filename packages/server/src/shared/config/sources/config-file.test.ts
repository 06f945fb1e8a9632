import { describe, expect, it } from "vitest";
import { type ParseResult, parseConfig } from "../parse-config.ts";

function parse(
  text: string | Buffer,
  argv: readonly string[] = ["--config-file", "/c.yaml"],
): ParseResult {
  return parseConfig({ argv, env: { ETCD_NAME: "env" }, readFile: () => Buffer.from(text) });
}

describe("a configuration file", () => {
  it("replaces flags and environment, and is found through the environment too", () => {
    const fromEnv = parseConfig({
      argv: ["--max-txn-ops=5"],
      env: { ETCD_CONFIG_FILE: "/c.yaml" },
      readFile: (path) => Buffer.from(`name: "${path}"`),
    });
    expect(fromEnv).toMatchObject({
      kind: "run",
      config: { member: { name: "/c.yaml" }, limits: { txnOpsMax: 128 } },
    });
    expect(parse("")).toMatchObject({ kind: "run", config: { member: { name: "default" } } });
  });

  it.each([
    ["grpc-keepalive-interval", "7s"],
    ["heartbeat-interval", "50"],
    ["quota-backend-bytes", "8589934592"],
    ["auto-compaction-retention", "2500"],
    ["initial-cluster-token", "1.10"],
    ["pre-vote", "false"],
    ["pre-vote", "0"],
    ["enable-v2", "true"],
    ["log-outputs", "stdout,a.log"],
  ])("takes %s: %s as the flag does, with or without quotes", (key, value) => {
    // The configuration also records whether a flag or a file would name the engine.
    const configOf = (result: ParseResult) =>
      result.kind === "run"
        ? { ...result.config, backend: { ...result.config.backend, engineSource: undefined } }
        : result;
    const withFlags = (...argv: string[]) =>
      configOf(parseConfig({ argv, env: {}, readFile: () => Buffer.alloc(0) }));
    const expected = withFlags(`--${key}=${value}`);
    expect(expected).not.toEqual(withFlags());
    expect(configOf(parse(`${key}: ${value}`))).toEqual(expected);
    expect(configOf(parse(`${key}: "${value}"`))).toEqual(expected);
  });

  it("takes numbers in a list and behind an alias as written, and JSON without quotes", () => {
    const text = `x: &id 010
name: *id
log-outputs: [1.0]
enable-log-rotation: true
log-rotation-config-json: {"maxbackups": 3}`;
    expect(parse(text)).toMatchObject({
      config: {
        member: { name: "010" },
        logging: { outputs: ["1.0"], rotation: { maxBackups: 3 } },
      },
    });
  });

  const TEXTS = ["e1", ".", "2024-01-01", "1:30", "3", "007", "1e3", "0x1F", "no", "1_000"];
  it.each(TEXTS)("has the text %s where a text is wanted", (name) => {
    expect(parse(`name: ${name}`)).toMatchObject({ kind: "run", config: { member: { name } } });
  });

  it("takes what templates and k3s write", () => {
    const text = `socket-options: {reuse-address: true, reuse-port: true}
initial-cluster-state: ''
self-signed-cert-validity: 0
max-concurrent-streams: 0
enable-log-rotation: true
log-outputs: [a.log]
log-rotation-config-json: '{"MaxBackups": 3, "maxage": null}'
---
name: second`;
    expect(parse(text)).toMatchObject({
      config: {
        member: { name: "default" },
        clustering: { initialClusterState: "new" },
        clientTls: { selfSignedValidityYears: 1 },
        grpc: { concurrentStreamsMax: 0xffff_ffff },
        logging: { rotation: { maxBackups: 3, maxAgeMs: 0 } },
      },
    });
  });

  it("is told of keys that mean nothing, wherever they stand", () => {
    const text = "Name: m\nnmae: x\nclient-transport-security: {cert-file: , cert: {a: }}\n1: 2";
    const result = parse(text);
    const told = result.kind === "run" ? result.notices : [];
    const unknown = told.filter(({ message }) => message.startsWith("unrecognized key"));
    expect(unknown.map(({ level, fields }) => [level, fields?.key])).toEqual([
      ["warn", "1"],
      ["warn", "nmae"],
      ["warn", "client-transport-security.cert"],
    ]);
  });

  it("takes the compaction mode space, as the environment does", () => {
    const env = { ETCD_AUTO_COMPACTION_MODE: "space" };
    const fromEnv = parseConfig({ argv: [], env, readFile: () => Buffer.alloc(0) });
    const expected = { config: { compaction: { autoCompaction: { mode: "space" } } } };
    expect([parse("auto-compaction-mode: space"), fromEnv]).toMatchObject([expected, expected]);
  });

  it("reads every kind of key", () => {
    const result = parse(`
Name: m1
heartbeat-interval: 20
election-timeout: 200
pre-vote: no
listen-client-urls: https://127.0.0.1:2,http://127.0.0.1:1
listen-peer-urls: https://127.0.0.1:3
quota-backend-bytes: 1e6
grpc-keepalive-interval: 1500000000
cors: "*"
host-whitelist: b,a
log-outputs: [stderr, /tmp/x]
cipher-suites: [TLS_RSA_WITH_AES_128_CBC_SHA]
auto-compaction-retention: "0"
feature-gates: TxnModeWriteWithSharedBuffer=false
backend: sqlite
wal-dir:
unknown: {a: 1}
socket-options: {reuse-address: true}
client-transport-security:
  cert-file: c.pem
  key-file: k.pem
  client-cert-auth: true
  trusted-ca-file: ca.pem
  allowed-cn: [x]
  allowed-hostname: [h]
peer-transport-security:
  trusted-ca-file: ca.pem
  skip-client-san-verification: true
`);
    if (result.kind !== "run") throw new Error(JSON.stringify(result));
    const { config } = result;
    expect(config.member.name).toBe("m1");
    expect(config.member.walDir).toBeUndefined();
    expect(config.raft).toMatchObject({ heartbeatIntervalMs: 20, preVote: false });
    expect(config.listen.clientUrls.map((url) => url.port)).toEqual([1, 2]);
    expect(config.clustering.advertiseClientUrls[0]?.href).toBe("http://localhost:2379");
    expect(config.backend).toMatchObject({ engine: "sqlite", quotaBytes: 1_000_000 });
    expect(config.grpc.keepalive.intervalMs).toBe(1500);
    expect(config.http.hostWhitelist).toEqual(["a", "b"]);
    expect(config.logging.outputs).toEqual(["stderr", "/tmp/x"]);
    expect(config.compaction.autoCompaction).toEqual({ mode: "off" });
    expect(config.clientTls).toMatchObject({
      certFile: "c.pem",
      clientCertAuth: true,
      allowedCommonNames: ["x"],
      allowedHostnames: ["h"],
      cipherSuites: ["TLS_RSA_WITH_AES_128_CBC_SHA"],
    });
    expect(config.peerTls).toMatchObject({
      trustedCaFile: "ca.pem",
      skipClientSanVerification: true,
    });
    expect(result.notices.map((n) => n.message)).toContain(
      "loaded server configuration, other configuration command line flags and environment variables will be ignored if provided",
    );
  });

  const JSON_ERROR = "error unmarshaling JSON: while decoding JSON: json: cannot unmarshal ";
  it.each([
    [
      "heartbeat-interval: abc",
      `${JSON_ERROR}string into heartbeat-interval of type uint ("abc": write a whole number in its range)`,
    ],
    ["name: [a]", `${JSON_ERROR}array into name of type string`],
    [
      'grpc-keepalive-interval: "5"',
      `${JSON_ERROR}string into grpc-keepalive-interval of type time.Duration ("5": write a duration such as 5s)`,
    ],
    ["pre-vote: 3", `${JSON_ERROR}number into pre-vote of type bool ("3": write true or false)`],
    ["max-learners: 1.5", `${JSON_ERROR}number 1.5 into max-learners of type int`],
    ["snapshot-count: -1", `${JSON_ERROR}number -1 into snapshot-count of type uint64`],
    [
      "max-concurrent-streams: 5000000000",
      `${JSON_ERROR}number 5000000000 into max-concurrent-streams of type uint32`,
    ],
    ["cipher-suites: {a: b}", `${JSON_ERROR}object into cipher-suites of type []string`],
    ["cipher-suites: [[3]]", `${JSON_ERROR}array into cipher-suites of type string`],
    [
      "peer-transport-security: 3",
      `${JSON_ERROR}number into peer-transport-security of type object`,
    ],
    [
      "socket-options: {reuse-port: 3}",
      `${JSON_ERROR}number into socket-options.reuse-port of type bool ("3": write true or false)`,
    ],
    ["initial-cluster-state: foo", 'unexpected clusterState "foo"'],
    ["feature-gates: Foo=true", "unrecognized feature gate: Foo"],
    ["logger: foo", 'unknown logger option "foo"'],
    [
      "memory-mlock: true",
      '--memory-mlock is not supported by this version of Kvorum: leave it out, or at its default "false"',
    ],
    ["- a", `${JSON_ERROR}array into the configuration of type object`],
  ])("%j is refused", (text, message) => {
    const result = parse(text);
    if (result.kind !== "error") throw new Error(result.kind);
    expect(result.exitCode).toBe(1);
    expect(result.notices.at(-1)).toEqual({
      level: "warn",
      message: "failed to verify flags",
      fields: { error: message },
    });
  });

  it.each([
    ["UTF-8 with a mark", Buffer.from("\ufeffname: büro")],
    ["UTF-8 with CRLF", Buffer.from("# für den Test\r\nname: büro\r\n")],
  ])("may be %s", (_, bytes) => {
    expect(parse(bytes)).toMatchObject({ kind: "run", config: { member: { name: "büro" } } });
  });

  it.each([
    [
      Buffer.from("log-level: info\nname: büro", "latin1"),
      /^\/c\.yaml is not UTF-8 text: save it as UTF-8$/,
    ],
    [Buffer.from("name: m", "utf16le"), /^\/c\.yaml is not UTF-8 text/],
    ["pre-vote: true\nname:\u00a0m1", /^line 2 has a no-break space/],
  ])("%j is refused, and says what it is", (content, message) => {
    const result = parse(content);
    const last = result.kind === "error" ? result.notices.at(-1) : undefined;
    expect(last?.fields?.error).toMatch(message);
  });

  it("reports broken YAML and broken URLs", () => {
    const broken = parse("name: [a");
    expect(broken.kind === "error" && broken.notices.at(-1)?.fields?.error).toMatch(
      /^error converting YAML to JSON: yaml: /,
    );
    expect(parse("listen-client-urls: foo")).toMatchObject({
      exitCode: 1,
      lines: [
        "unexpected error setting up listen-client-urls: URL scheme must be http, https, unix, or unixs: foo",
      ],
    });
  });
});
