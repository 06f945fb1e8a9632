// Builds the real etcd releases that tests compare Kvorum with and adopt data from:
// `npm run test:etcd`. Needs Go.
import { spawnSync } from "node:child_process";
import { mkdirSync, rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { root, run } from "./setup.mjs";

/** Each is a Go module in tests/`name`. vitest.config.ts looks for its build in .kvorum/`name`. */
const RELEASES = [
  { name: "etcd", variable: "KVORUM_TEST_ETCD", tools: ["etcdctl", "etcdutl"] },
  { name: "etcd-3.6", variable: "KVORUM_TEST_ETCD_36", tools: [] },
  { name: "etcd-3.5", variable: "KVORUM_TEST_ETCD_35", tools: [] },
];

function build({ name, tools }) {
  console.log(`Building tests/${name}; the first time takes a minute or two`);
  const folder = join(root, ".kvorum", name);
  mkdirSync(folder, { recursive: true });
  for (const tool of tools) {
    rmSync(join(folder, tool), { force: true });
    symlinkSync("etcd", join(folder, tool));
  }
  // Without symbols and debug information it links faster.
  const flags = ["-buildvcs=false", "-ldflags=-s -w", "-o", join(folder, "etcd")];
  // etcd's releases are built with an earlier Go, whose errors about JSON have other words.
  const env = { ...process.env, GOWORK: "off", GOEXPERIMENT: "nojsonv2" };
  run("go", ["build", ...flags, "."], { cwd: join(root, "tests", name), env });
}

const hasGo = spawnSync("go", ["version"]).status === 0;
// One after the other, so that later builds find the libraries that they share in Go's cache.
for (const release of RELEASES) {
  const { name, variable } = release;
  const named = process.env[variable];
  if (named) console.log(`The tests use ${named}, as ${variable} says`);
  else if (hasGo) build(release);
  else console.log(`skipped: tests/${name} is not built, as there is no Go on PATH`);
}
