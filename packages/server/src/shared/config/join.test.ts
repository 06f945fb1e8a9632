import { describe, expect, test } from "vitest";
import { hrefsOf } from "./listen-url.ts";
import { parseConfig } from "./parse-config.ts";
import { readProgramOptions } from "./sources/program-options.ts";

const [A, B] = ["http://10.0.0.1:2380", "http://10.0.0.2:2380"];

function parse(argv: string[], { env = {}, file = "" } = {}) {
  const runtime = { nodeVersion: "v26.0.0", platform: "linux", architecture: "x64" };
  return parseConfig({ argv, env, runtime, readFile: () => Buffer.from(file) });
}

function clusteringOf(...args: Parameters<typeof parse>) {
  const parsed = parse(...args);
  if (parsed.kind !== "run") throw new Error(JSON.stringify(parsed));
  const { joinUrls, advertisePeerUrls, initialCluster } = parsed.config.clustering;
  const warnings = parsed.notices.filter(({ isAboutInput }) => isAboutInput);
  const ignored = warnings.map(({ fields }) => fields?.flag);
  return { join: hrefsOf(joinUrls), own: hrefsOf(advertisePeerUrls), initialCluster, ignored };
}

describe("--join", () => {
  test.for<Parameters<typeof parse>>([
    [["--join", `${B}, ${A},${B}`]],
    [["--join", B, "--join", A, "--join", ""]],
    [["--join", `${B},${A},`]],
    [["--join", ` ${B} ${A}\n`]],
    [["--join", `${B}/,${A}/`]],
    [[], { env: { KVORUM_JOIN: `${B},${A}` } }],
    [["--config-file", "f"], { file: `join: ${B},${A}` }],
    [["--config-file", "f"], { file: `join:\n  - ${B}\n  - ${A}` }],
  ])("is the same list, however it is written: %j", (args) => {
    expect(clusteringOf(...args)).toMatchObject({ join: [A, B], initialCluster: "", ignored: [] });
  });

  test("advertises the URL that the member listens on, unless it is given another", () => {
    const args = ["--join", A, "--listen-peer-urls", B];
    expect(clusteringOf(args).own).toEqual([B]);
    expect(clusteringOf([...args, "--initial-advertise-peer-urls", A]).own).toEqual([A]);
  });

  test("replaces the flags with which an existing cluster began", () => {
    const old = ["--initial-cluster", `default=${A}`, "--initial-cluster-state", "existing"];
    expect(clusteringOf(["--join", A, ...old])).toMatchObject({
      initialCluster: "",
      ignored: ["initial-cluster"],
    });
  });

  test.for<[string[], string]>([
    [["--join", "http://0.0.0.0:2380"], "--join has http://0.0.0.0:2380"],
    [["--join", `a=${A}`], "--join takes URLs without names"],
    [["--join", `${B} a=${A}`], "--join takes URLs without names"],
    [["--join", "10.0.0.1:2380"], "write http://10.0.0.1:2380"],
    [["--join", " , "], "the list names no URL"],
    [["--join", A, "--listen-peer-urls", "http://127.0.0.1:0"], "give it in --listen-peer-urls"],
    [["--join", A, "--config-file", "f"], "--join would have no effect"],
  ])("refuses %j", ([argv, text]) => {
    expect(JSON.stringify(parse(argv, { file: "name: a" }))).toContain(text);
  });

  const inFile = (file: string): Parameters<typeof parse> => [["--config-file", "f"], { file }];

  test.for<Parameters<typeof parse>>([
    [[], { env: { KVORUM_JION: A } }],
    [[], { env: { KVORUM_JOIN_URLS: `${A},${B}` } }],
    [[], { env: { ETCD_RETRY_JOIN: "10.0.0.1:2380" } }],
    [["--join", A], { env: { KVORUM_INITIAL_CLUSTER_STATE: "existing" } }],
    [["--join", A], { env: { ETCD_INITAL_CLUSTER_TOKEN: "ours" } }],
    inFile(`join-urls: [${A}]`),
    inFile(`cluster:\n  jion: ${A}`),
    inFile(`join: ${A}\njoin: ${B}`),
  ])("an empty member is refused if it would not read what it was told: %j", (args) => {
    expect(JSON.stringify(parse(...args))).toContain("would have no effect");
  });

  test.for<Parameters<typeof parse>>([
    [[], { env: { ETCD_JOIN_CLUSTER: "true", ETCD_JSON: A } }],
    [["--join", `${A},${B}`], { env: { KVORUM_JOIN_URLS: A } }],
    inFile(`join: ${A}\njoin: ${A},${B}`),
  ])("a setting that is not read is harmless if nothing is lost: %j", (args) => {
    expect(parse(...args).kind).toBe("run");
  });

  test("of an embedded member needs a peer URL that others can call", () => {
    const start = (flags = {}) => readProgramOptions({ dataDir: "d", join: [A, B], flags });
    expect(start).toThrow("give it in listen-peer-urls");
    expect(() => start({ "listen-peer-urls": "http://0.0.0.0:2380" })).toThrow(
      "give it in initial-advertise-peer-urls",
    );
    expect(hrefsOf(start({ "listen-peer-urls": A }).config.clustering.joinUrls)).toEqual([A, B]);
  });
});
