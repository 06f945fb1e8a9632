// `npm run bench:guard`: fails if puts or reads have lost half their speed since bench/baseline.json.
// `--update` rewrites that file. It needs `npm run build` and `npm run test:etcd` first.
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { root } from "./setup.mjs";

const BASELINE = "bench/baseline.json";
const REPORT = "bench-guard.json";
const LOAD = "--workloads put,range --keys 2000 --rounds 3 --seconds 0.5 --warmup 0.3";
const SERVERS = "--engines lmdb --etcd .kvorum/etcd/etcd";
// Ratios to etcd differ between machines, so only a large loss can be told from a change of machine.
const GATE = `--baseline ${BASELINE} --fail-below 0.5`;

const isUpdate = process.argv.includes("--update");
const flags = `${LOAD} ${SERVERS} --json ${REPORT} --html bench-guard.html ${isUpdate ? "" : GATE}`;
const args = ["bench/bin/kvorum-bench.js", ...flags.trim().split(" ")];
// etcd is the yardstick, so it gets the same settings and as many cores on every machine.
const neutral = Object.entries(process.env).filter(([name]) => !/^(ETCD_|GO)/.test(name));
const env = { ...Object.fromEntries(neutral), GOMAXPROCS: "2" };
const { status } = spawnSync(process.execPath, args, { cwd: root, env, stdio: "inherit" });
if (isUpdate && status === 0) {
  // The plots' data are most of a report, and its command lines have this machine's paths.
  const brief = { histogram: "", curve: [], timeline: [], usage: [], commandLines: ["left out"] };
  const report = JSON.parse(readFileSync(join(root, REPORT), "utf8"));
  writeFileSync(
    join(root, BASELINE),
    `${JSON.stringify(report, (key, value) => brief[key] ?? value)}\n`,
  );
}
process.exit(status ?? 1);
