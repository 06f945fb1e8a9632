import { expect, test } from "vitest";
import { type ProgramOptions, readProgramOptions } from "./program-options.ts";

const configOf = (flags: ProgramOptions["flags"] = {}) => readProgramOptions({ flags }).config;

test("a value may have its own type, or be the text of the command line", () => {
  const typed = configOf({
    "max-txn-ops": 200,
    "enable-v2": true,
    "quota-backend-bytes": -1,
    "cipher-suites": ["TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384"],
    "listen-metrics-urls": ["http://127.0.0.1:1", "http://127.0.0.1:2"],
  });
  const texts = configOf({
    "max-txn-ops": "200",
    "enable-v2": "true",
    "quota-backend-bytes": "-1",
    "cipher-suites": "TLS_AES_128_GCM_SHA256,TLS_AES_256_GCM_SHA384",
    "listen-metrics-urls": "http://127.0.0.1:1,http://127.0.0.1:2",
  });
  expect(typed).toEqual(texts);
  expect(typed.limits.txnOpsMax).toBe(200);
  expect(typed.listen.metricsUrls).toHaveLength(2);
});

test("a member is alone on free ports as long as nothing else is said", () => {
  const { listen, clustering } = configOf({ name: "one" });
  expect(listen.clientUrls.map(({ href }) => href)).toEqual(["http://127.0.0.1:0"]);
  expect(clustering.initialCluster).toBe("one=http://127.0.0.1:0");
  expect(configOf({ "discovery-srv": "example.com" }).clustering.initialCluster).toBe("");
});

test.each<[ProgramOptions, string]>([
  [{ listenClientUrl: "here" }, 'listenClientUrl can\'t be "here": URL scheme must be http, '],
  [{ listenClientUrl: "http://here:0" }, "expected IP in URL for binding (http://here:0)"],
  [{ flags: { "max-txn-ops": 0.5 } }, "max-txn-ops can't be 0.5: write a whole number from 0 on"],
  [{ flags: { "enable-v2": "yes" } }, 'enable-v2 can\'t be "yes": write true or false'],
  [{ flags: { "corrupt-check-time": 5 } }, "corrupt-check-time can't be 5: write a duration such "],
  [{ flags: { "initial-cluster-state": "old" } }, 'can\'t be "old": write one of new, existing'],
  [{ flags: { "election-timeout": 100 } }, "election-timeout[100ms] should be at least as 5 times"],
  [{ flags: { max_txn_ops: 5 } }, 'there is no flag "max_txn_ops"; write max-txn-ops'],
  [
    { flags: { "config-file": "kvorum.yaml" } },
    "config-file means nothing to a server in a program",
  ],
])("%j is refused by the name that the program gave it", (options, message) => {
  const refusal = (() => {
    try {
      readProgramOptions(options);
    } catch (error) {
      return (error as Error).message;
    }
    return "none";
  })();
  expect(refusal).toContain(message);
  expect(refusal).not.toContain("--");
});

test("a secret is not shown", () => {
  const { commandLine } = readProgramOptions({ flags: { "discovery-password": "pw" } });
  expect(commandLine).toEqual(["--discovery-password=(hidden)"]);
});

test("null, idle flags of the executable and a library's path objects are taken", () => {
  const flags = { "initial-cluster-token": null, "config-file": "", version: false };
  const unset = readProgramOptions({ dataDir: null, backend: "memory", flags } as never);
  expect([unset.hasDataDir, unset.commandLine]).toEqual([false, ["--backend=memory"]]);
  const { config } = readProgramOptions({ dataDir: { toString: () => "/kept" } } as never);
  expect(config.member.dataDir).toBe("/kept");
});

test.each([Buffer.from("a key"), new Error("no path"), Promise.resolve("/a")])(
  "%o is no path",
  (dataDir) => {
    expect(() => readProgramOptions({ dataDir } as never)).toThrow("dataDir can't be of the type");
  },
);

test("a key in the place of its path is not shown", () => {
  const flags = { "key-file": "-----BEGIN PRIVATE KEY-----\nsecret" };
  expect(() => readProgramOptions({ flags })).toThrow(
    /^key-file holds PEM: write the path of a file$/,
  );
});

test.each([
  [{}, { mode: "space", isDefault: true }],
  [{ "auto-compaction-retention": 0 }, { mode: "off" }],
  [{ "auto-compaction-retention": "1h" }, { mode: "periodic", retentionMs: 3_600_000 }],
  [{ "auto-compaction-mode": "revision" }, { mode: "off" }],
  [{ "auto-compaction-mode": "space" }, { mode: "space" }],
])("with the flags %j, the compaction is %j", (flags, auto) => {
  expect(readProgramOptions({ flags }).config.compaction.autoCompaction).toEqual(auto);
});
