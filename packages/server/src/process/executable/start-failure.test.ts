import { expect, test } from "vitest";
import type { Config } from "../../shared/config/config.ts";
import { parseConfig } from "../../shared/config/parse-config.ts";
import { spellSetting } from "../../shared/config/sources/setting-source.ts";
import { explainFailedStart, explainRefusedConfig } from "./start-failure.ts";

function parse(line: string, env = {}) {
  const readFile = (path: string) => {
    if (path === "k.yml") return Buffer.from("backend: sqlite\n");
    throw Object.assign(new Error("ENOENT"), { code: "ENOENT" });
  };
  return parseConfig({ argv: line.split(" "), env, readFile });
}

function configOf(line: string, env = {}): Config {
  const parsed = parse(line, env);
  if (parsed.kind !== "run") throw new Error(`${line} is refused`);
  return parsed.config;
}

test.each([
  ["--nope", {}, /not defined: -nope\.\nCorrect that setting; kvorum --help/],
  ["--log-level loud", {}, /unrecognized level: "loud"\.\nCorrect/],
  ["--election-timeout 10", {}, /start: --election-timeout\[10ms\] should be/],
  ["--listen-client-urls http://127.0.0.1:1", {}, /\nAdd --advertise-client-urls/],
  ["--listen-peer-urls http://host:1", {}, /\nListen on an IP address/],
  ["--config-file gone.yml", {}, /gone.yml: no such file or directory\.\nGive the path/],
  ["--backend lmdb", { KVORUM_BACKEND: "sqlite" }, /run: unset KVORUM_BACKEND$/],
])("%s gets its reason and a remedy", (line, env, text) => {
  const parsed = parse(line, env);
  expect(parsed.kind === "error" && explainRefusedConfig(parsed)).toMatch(text);
});

test.each([
  ["can't listen on http://localhost:2380: EADDRINUSE", /set by --listen-peer-urls$/],
  [
    'couldn\'t find local name "a" in the initial cluster configuration',
    /: a=http:..localhost:2380$/,
  ],
  ["member 8e9e has already been bootstrapped", /\nRun kvorumctl member remove 8e9e /],
  ["start with --backend lmdb", /--backend lmdb\nMore: /],
])("this failure gets its reason and a remedy: %s", (reason, text) => {
  expect(explainFailedStart(reason, configOf("--name a"))).toMatch(text);
});

test.each([
  ["--backend sqlite", {}, "--backend 'lmdb?values=zstd'"],
  ["--name a", { KVORUM_BACKEND: "sqlite" }, "KVORUM_BACKEND='lmdb?values=zstd'"],
  ["--name a", { ETCD_BACKEND: "sqlite" }, "ETCD_BACKEND='lmdb?values=zstd'"],
  ["--config-file k.yml --backend leveldb", {}, 'backend: "lmdb?values=zstd" in k.yml'],
])("after %s %j a remedy names the engine where the user has set it", (line, env, text) => {
  const { engine, isEngineGiven, engineSource } = configOf(line, env).backend;
  expect([engine, isEngineGiven]).toEqual(["sqlite", true]);
  expect(spellSetting(engineSource, "backend", "lmdb?values=zstd")).toBe(text);
});
