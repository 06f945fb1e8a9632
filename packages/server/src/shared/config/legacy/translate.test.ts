import { describe, expect, test } from "vitest";
import { type ParseInput, parseConfig } from "../parse-config.ts";
import { environmentName } from "../sources/environment.ts";

function parse(argv: readonly string[], rest: Partial<ParseInput> = {}) {
  return parseConfig({ argv, env: {}, readFile: () => Buffer.alloc(0), ...rest });
}

function parseFile(text: string, rest: Partial<ParseInput> = {}) {
  return parse(["--config-file=c"], { readFile: () => Buffer.from(text), ...rest });
}

/** The configuration or the error, and the warnings about legacy and unknown names. */
function outcome(result: ReturnType<typeof parse>) {
  const notices = "notices" in result ? result.notices : [];
  return {
    config: result.kind === "run" ? result.config : undefined,
    error: notices.find(({ message }) => message === "failed to verify flags")?.fields?.error,
    warnings: notices
      .filter(({ message }) => /^(settings of etcd|unrecognized)/.test(message))
      .map(({ fields }) => fields),
  };
}

const graduated = (name: string, value: string) => [`experimental-${name}`, value, name, value];
const gate = (name: string, value: string, gates: string) => [
  `experimental-${name}`,
  value,
  "feature-gates",
  gates,
];

/** Old name and value, new name and value. */
const PAIRS = [
  gate("compact-hash-check-enabled", "true", "CompactHashCheck=true"),
  gate("enable-lease-checkpoint", "true", "LeaseCheckpoint=true"),
  gate("initial-corrupt-check", "true", "InitialCorruptCheck=true"),
  gate("stop-grpc-service-on-defrag", "true", "StopGRPCServiceOnDefrag=true"),
  gate("txn-mode-write-with-shared-buffer", "false", "TxnModeWriteWithSharedBuffer=false"),
  graduated("bootstrap-defrag-threshold-megabytes", "7"),
  graduated("compact-hash-check-time", "7s"),
  graduated("compaction-batch-limit", "7"),
  graduated("compaction-sleep-interval", "7s"),
  graduated("corrupt-check-time", "7s"),
  graduated("downgrade-check-time", "7s"),
  graduated("peer-skip-client-san-verification", "true"),
  graduated("snapshot-catchup-entries", "7"),
  graduated("warning-apply-duration", "7s"),
  graduated("warning-unary-request-duration", "7s"),
  graduated("watch-progress-notify-interval", "7s"),
  ["debug", "true", "log-level", "debug"],
  ["log-output", "stdout", "log-outputs", "stdout"],
] as [string, string, string, string][];

test.each(PAIRS)("%s=%s is %s=%s, as flag, variable and key", (old, value, name, newValue) => {
  const { config } = outcome(parse([`--${name}=${newValue}`]));
  expect(config).not.toEqual(outcome(parse([])).config);
  const key = old.replace("catchup", "catch-up");
  for (const [written, result] of [
    [`--${old}`, parse([`--${old}=${value}`])],
    [environmentName(old), parse([], { env: { [environmentName(old)]: value } })],
    [key, parseFile(`${key}: ${value}`)],
  ] as const) {
    const found = outcome(result);
    const backend = { ...config?.backend, engineSource: expect.anything() };
    expect(found.config).toEqual({ ...config, backend });
    expect(found.warnings).toEqual([
      { translated: { [written]: expect.any(String) }, ignored: {} },
    ]);
  }
});

test("several settings get one warning, and gates add up", () => {
  const argv = ["--experimental-enable-lease-checkpoint-persist", "--feature-gates=AllBeta=true"];
  const env = { ETCD_EXPERIMENTAL_ENABLE_LEASE_CHECKPOINT: "true", ETCD_DEBUG: "" };
  const { config, warnings } = outcome(parse([...argv, "--proxy", "off"], { env }));
  expect(config?.featureGates).toMatchObject({
    LeaseCheckpoint: true,
    LeaseCheckpointPersist: true,
  });
  expect(warnings).toEqual([
    {
      translated: {
        "--experimental-enable-lease-checkpoint-persist": "feature gate LeaseCheckpointPersist",
        ETCD_EXPERIMENTAL_ENABLE_LEASE_CHECKPOINT: "feature gate LeaseCheckpoint",
      },
      ignored: { "--proxy": "it has no successor" },
    },
  ]);
});

describe("the new name wins", () => {
  const OLD = "--experimental-corrupt-check-time=1s";
  const OLD_VARIABLE = { ETCD_EXPERIMENTAL_CORRUPT_CHECK_TIME: "1s" };

  test.each([
    parse([OLD, "--corrupt-check-time=2s"]),
    parse(["--corrupt-check-time=2s", OLD]),
    parse([OLD], { env: { ETCD_CORRUPT_CHECK_TIME: "2s" } }),
    parse(["--corrupt-check-time=2s"], { env: OLD_VARIABLE }),
    parse(["--experimental-corrupt-check-time=2s"], { env: OLD_VARIABLE }),
    parseFile("corrupt-check-time: 2s\nexperimental-corrupt-check-time: 1s"),
  ])("over an old one, and a flag over its variable: %#", (result) => {
    const { config, warnings } = outcome(result);
    expect(config?.checks.corruptCheckIntervalMs).toBe(2_000);
    expect(Object.values(warnings[0]?.ignored ?? {})).toEqual([
      "corrupt-check-time is already set",
    ]);
  });

  test.each(["InitialCorruptCheck=false", "AllAlpha=false"])("also at its default: %s", (gates) => {
    const argv = ["--experimental-initial-corrupt-check", `--feature-gates=${gates}`];
    expect(outcome(parse(argv)).config?.featureGates.InitialCorruptCheck).toBe(false);
  });
});

describe("an old variable or key", () => {
  test("is refused where its successor would be", () => {
    const errorOf = (env: Record<string, string>) => outcome(parse([], { env })).error;
    expect(errorOf({ ETCD_EXPERIMENTAL_MEMORY_MLOCK: "true" })).toContain("is not supported");
    expect(errorOf({ ETCD_DEBUG: "x" })).toMatch(/^invalid value "x" for ETCD_DEBUG/);
    expect(outcome(parseFile("debug: x")).error).toMatch(/debug.*"x"/);
  });

  test("without a successor is unknown", () => {
    for (const result of [parse([], { env: { ETCD_PROXY: "on" } }), parseFile("proxy: 'on'")]) {
      expect(result.kind).toBe("run");
      expect(outcome(result).warnings).toHaveLength(1);
    }
  });
});

test("an old flag is refused where its successor would be, or if its feature is gone", () => {
  const errorOf = (argument: string) => outcome(parse([argument])).error;
  expect(errorOf("--experimental-memory-mlock")).toContain("--memory-mlock is not supported");
  expect(errorOf("--proxy=on")).toMatch(/^--proxy="on" was removed from etcd: .*grpc-proxy/);
  expect(errorOf("--discovery=https://a/b")).toContain("--discovery-endpoints");
  expect(parse(["--experimental-corrupt-check-time=x"])).toMatchObject({
    exitCode: 2,
    lines: [
      expect.stringContaining('"x" for flag -experimental-corrupt-check-time'),
      expect.any(String),
    ],
  });
  expect(parse(["--discovery=", "--proxy-failure-wait", "5000"]).kind).toBe("run");
});

test.each(["gateway", "grpc-proxy"])("%s points to etcd's own", (command) => {
  const { error } = outcome(parse([command, "start", "--endpoints=a:1"]));
  expect(error).toContain(`etcd's own "etcd ${command} start" works in front of Kvorum`);
});

test.each([
  [false, [], "never"],
  [true, [], "reversible"],
  [true, ["--adopt-etcd-data"], "any"],
  [true, ["--adopt-etcd-data=false"], "never"],
])("called etcd: %s, with %j, adopts %s", (isCalledEtcd, argv, adoption) => {
  expect(outcome(parse(argv, { isCalledEtcd })).config?.backend.adoptEtcdData).toBe(adoption);
});
