// Installs, builds, lints, and runs a tier of the tests; tests/support/tiers.ts says what is in each.
//   [vitest's arguments]   the quick tier; with a path, all tests under it
//   --full                 all tests
//   --release              all tests with more rounds; a missing prerequisite fails before any of them
import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { root, run, setup } from "./setup.mjs";

/** Holds the hash of the kit's sources on which its tests last passed. */
const CHECKED_KIT = ".ci/checked-kit";
/** With these a run has fewer rounds, engines or file systems. */
const NARROWING = /^KVORUM_(TEST_(ENGINES|FILE_SYSTEMS)|SEEDS?|\w+_(ROUNDS|BACKENDS|ENGINE))$/;

const bin = (name) => join(root, "node_modules", ".bin", name);
const vitest = (env, flags, options = {}) =>
  run(bin("vitest"), ["run", ...flags], { env: { ...process.env, ...env }, ...options });

function runQuick(flags) {
  run(bin("biome"), ["check", "."]);
  if (flags.length > 0 && !flags[0].startsWith("-")) return vitest({}, flags);
  vitest({ KVORUM_TEST_TIER: "quick" }, flags);
  console.log("This was the quick tier. `npm run test:full` runs all tests.");
}

function runFull(flags) {
  const hash = hashOfKit();
  if (readFileSync(join(root, CHECKED_KIT), "utf8") === hash) {
    process.env.KVORUM_TEST_IS_KIT_CHECKED = "1";
    runEverything(flags, `Skipped: the kit's tests, since it is unchanged from ${CHECKED_KIT}\n`);
  } else if (runEverything(flags) && flags.length === 0) {
    writeFileSync(join(root, CHECKED_KIT), hash);
    console.log(`Commit ${CHECKED_KIT}, and CI skips the kit's tests until the kit changes again.`);
  }
}

async function runRelease(flags) {
  // This import comes after `setup` has refused a Node that can't read TypeScript.
  const { RELEASE_SCALE } = await import("../packages/base/src/testing/seeds.ts");
  for (const name of Object.keys(process.env).filter((name) => NARROWING.test(name))) {
    console.log(`${name} is ignored: the check of a release runs everything`);
    delete process.env[name];
  }
  Object.assign(process.env, {
    KVORUM_TEST_STRICT: "1",
    KVORUM_TEST_RELEASE: "1",
    KVORUM_TEST_SCALE: String(RELEASE_SCALE),
  });
  vitest({}, ["tests/prerequisites.test.ts"]);
  runFull(flags);
}

function hashOfKit() {
  const folder = join(root, "packages", "conformance", "src");
  const hash = createHash("sha256");
  for (const name of readdirSync(folder, { recursive: true }).sort()) {
    if (!name.endsWith(".ts") || name.endsWith(".test.ts")) continue;
    hash.update(name).update(readFileSync(join(folder, name)));
  }
  return `${hash.digest("hex")}\n`;
}

/**
 * Runs every step, also after one has failed, and ends with what was skipped and what failed.
 * @returns whether all have passed
 */
function runEverything(flags, skipped = "") {
  const summary = join(root, ".kvorum", "summary.txt");
  writeFileSync(summary, skipped);
  process.env.KVORUM_TEST_SUMMARY = summary;
  const costs = process.env.KVORUM_TEST_COSTS || join(root, ".kvorum", "costs.jsonl");
  writeFileSync(costs, "");
  // Only Linux tells a process the CPU time of its children.
  const hasCosts = process.platform === "linux";
  if (hasCosts) process.env.KVORUM_TEST_COSTS = costs;
  const mayFail = true;
  const steps = {
    lint: () => run(bin("biome"), ["check", "."], { mayFail }),
    "all tests": () => vitest({ KVORUM_TEST_TIER: "full" }, flags, { mayFail }),
  };
  const results = Object.entries(steps).map(([name, step]) => {
    const startMs = Date.now();
    const hasPassed = step();
    if (!hasPassed) process.exitCode = 1;
    const seconds = Math.round((Date.now() - startMs) / 1000);
    return `${hasPassed ? "passed" : "FAILED"}: ${name}, in ${seconds} s`;
  });
  if (hasCosts) console.log(`\n${costliestFiles(costs)}`);
  console.log(`\n${readFileSync(summary, "utf8")}\n${results.join("\n")}`);
  return !process.exitCode;
}

/** The ten files that took the most CPU time, by tests/support/record-cost.ts. */
function costliestFiles(path) {
  const costs = readFileSync(path, "utf8").split("\n").filter(Boolean).map(JSON.parse);
  const total = costs.reduce((sum, { cpu }) => sum + cpu, 0);
  const lines = costs
    .toSorted((a, b) => b.cpu - a.cpu)
    .slice(0, 10)
    .map(({ cpu, file }) => `${cpu.toFixed(0).padStart(6)} s  ${relative(root, file)}`);
  return [`The tests took ${total.toFixed(0)} s of CPU time, and these the most:`, ...lines].join(
    "\n",
  );
}

// Seeds and set-ups follow from the commit, so that its run can be repeated.
const head = spawnSync("git", ["rev-parse", "HEAD"], { cwd: root, encoding: "utf8" });
process.env.KVORUM_TEST_COMMIT ||= head.status === 0 ? head.stdout.trim() : "0";
console.log(`KVORUM_TEST_COMMIT=${process.env.KVORUM_TEST_COMMIT}`);

await setup({ rocksdb: "wanted" });
const args = process.argv.slice(2);
if (["--full", "--release"].includes(args[0])) {
  run(process.execPath, [join(root, "scripts", "build-etcd.mjs")]);
}
if (args[0] === "--full") runFull(args.slice(1));
else if (args[0] === "--release") await runRelease(args.slice(1));
else runQuick(args);
