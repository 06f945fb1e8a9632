// Installs, builds, and runs a tier of the tests; tests/support/tiers.ts says what is in each.
//   quick [vitest's arguments]   lint and the quick tier; with a path, the tests under it, in any tier
//   guard                        the slow tests that guard data and access
//   sample [files]               that many of the other slow files
//   kit                          the tests of the conformance kit, unless they have passed on it
//   full                         lint and all tests, with all their rounds and engines
//   release                      the same, but a missing prerequisite fails before any of them
import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { root, run, setup } from "./setup.mjs";

const SAMPLE_FILES = 40;
/** Holds the hash of the kit's sources on which its tests last passed. */
const CHECKED_KIT = ".ci/checked-kit";
/** With these a run has fewer rounds, engines or file systems. */
const NARROWING =
  /^KVORUM_(TEST_(SAMPLE|ENGINES|FILE_SYSTEMS)|SEEDS|\w+_(ROUNDS|BACKENDS|OPS|ENGINE))$/;

const [tier, ...args] = process.argv.slice(2);
const bin = (name) => join(root, "node_modules", ".bin", name);
const script = (name) => run(process.execPath, [join(root, "scripts", name)]);
const vitest = (env, flags = [], options = {}) =>
  run(bin("vitest"), ["run", ...flags], { env: { ...process.env, ...env }, ...options });

/** The text that the sample is drawn from. Each commit draws another, and always the same. */
function sample() {
  const commit = spawnSync("git", ["rev-parse", "HEAD"], { cwd: root, encoding: "utf8" });
  return process.env.KVORUM_TEST_SAMPLE || (commit.status === 0 ? commit.stdout.trim() : "0");
}

function hashOfKit() {
  const folder = join(root, "packages", "conformance", "src");
  const hash = createHash("sha256");
  for (const name of readdirSync(folder, { recursive: true }).sort()) {
    if (name.endsWith(".ts")) hash.update(name).update(readFileSync(join(folder, name)));
  }
  return hash.digest("hex");
}

/** Runs every step, also after one has failed, and ends with what was skipped and what failed. */
function runEverything() {
  const skips = join(root, ".kvorum", "skipped.txt");
  writeFileSync(skips, "");
  process.env.KVORUM_TEST_SKIPS = skips;
  const mayFail = true;
  const steps = {
    lint: () => run(bin("biome"), ["check", "."], { mayFail }),
    "all tests": () => vitest({ KVORUM_TEST_TIER: "full" }, args, { mayFail }),
  };
  const results = Object.entries(steps).map(([name, step]) => {
    const startMs = Date.now();
    const hasPassed = step();
    if (!hasPassed) process.exitCode = 1;
    const seconds = Math.round((Date.now() - startMs) / 1000);
    return `${hasPassed ? "passed" : "FAILED"}: ${name}, in ${seconds} s`;
  });
  console.log(`\n${readFileSync(skips, "utf8")}\n${results.join("\n")}`);
}

const TIERS = {
  quick() {
    run(bin("biome"), ["check", "."]);
    if (args.length > 0 && !args[0].startsWith("-")) return vitest({}, args);
    vitest({ KVORUM_TEST_TIER: "quick", KVORUM_TEST_SAMPLE: sample() }, args);
    console.log("This was the quick tier. `npm run test:full` runs all tests.");
  },
  guard() {
    vitest({ KVORUM_TEST_TIER: "guard", KVORUM_TEST_SAMPLE: sample() }, args);
  },
  sample() {
    const [count = SAMPLE_FILES, ...flags] = args;
    console.log(`To repeat: KVORUM_TEST_SAMPLE=${sample()} npm run test:sample -- ${count}`);
    const env = { KVORUM_TEST_SAMPLE: sample(), KVORUM_TEST_FILES: String(count) };
    vitest({ ...env, KVORUM_TEST_TIER: "sample" }, flags);
  },
  kit() {
    const hash = `${hashOfKit()}\n`;
    if (readFileSync(join(root, CHECKED_KIT), "utf8") === hash) {
      console.log(`skipped: the tests of the kit, which is unchanged since ${CHECKED_KIT}`);
      return;
    }
    vitest({ KVORUM_TEST_TIER: "kit", KVORUM_TEST_SAMPLE: sample() });
    writeFileSync(join(root, CHECKED_KIT), hash);
    console.log(`Commit ${CHECKED_KIT}, and CI skips these tests until the kit changes again.`);
  },
  full() {
    script("build-etcd.mjs");
    runEverything();
  },
  release() {
    for (const name of Object.keys(process.env).filter((name) => NARROWING.test(name))) {
      console.log(`${name} is ignored: the check of a release runs everything`);
      delete process.env[name];
    }
    Object.assign(process.env, { KVORUM_TEST_STRICT: "1", KVORUM_TEST_RELEASE: "1" });
    script("build-etcd.mjs");
    vitest({}, ["tests/prerequisites.test.ts"]);
    runEverything();
  },
};

if (!Object.hasOwn(TIERS, tier)) {
  console.error(`"${tier}" is no tier of tests: choose from ${Object.keys(TIERS).join(", ")}`);
  process.exit(2);
}
await setup({ rocksdb: "wanted" });
TIERS[tier]();
