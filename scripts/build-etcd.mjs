// Builds tests/etcd, the real etcd that tests compare Kvorum with: `npm run test:etcd`. Needs Go.
import { spawnSync } from "node:child_process";
import { mkdirSync, rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { root, run } from "./setup.mjs";

/** vitest.config.ts looks for it there. */
const folder = join(root, ".kvorum", "etcd");

if (process.env.KVORUM_TEST_ETCD) {
  console.log(`The tests use ${process.env.KVORUM_TEST_ETCD}, as KVORUM_TEST_ETCD says`);
} else if (spawnSync("go", ["version"]).status !== 0) {
  console.log("skipped: etcd is not built, as there is no Go on PATH");
} else {
  console.log("Building etcd for the tests; the first time takes a few minutes");
  mkdirSync(folder, { recursive: true });
  for (const name of ["etcdctl", "etcdutl"]) {
    rmSync(join(folder, name), { force: true });
    symlinkSync("etcd", join(folder, name));
  }
  // Without symbols and debug information it links faster.
  const flags = ["-buildvcs=false", "-ldflags=-s -w", "-o", join(folder, "etcd")];
  const env = { ...process.env, GOWORK: "off" };
  run("go", ["build", ...flags, "."], { cwd: join(root, "tests", "etcd"), env });
}
