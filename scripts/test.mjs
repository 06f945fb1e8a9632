// Installs, builds, and runs a tier of the tests; tests/support/tiers.ts says what is in each.
//   quick [vitest's arguments]   lint and the quick tier; with a path, the tests under it, in any tier
//   sample [seconds]             a sample of the slow tier that takes about that long
//   full                         lint and all tests, with all their rounds and engines
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { root, run, setup } from "./setup.mjs";

const SAMPLE_SECONDS = 300;

const [tier, ...args] = process.argv.slice(2);
const bin = (name) => join(root, "node_modules", ".bin", name);
const vitest = (env, flags = []) =>
  run(bin("vitest"), ["run", ...flags], { env: { ...process.env, ...env } });

/** The text that the sample is drawn from. Each commit draws another, and always the same. */
function sample() {
  const commit = spawnSync("git", ["rev-parse", "HEAD"], { cwd: root, encoding: "utf8" });
  return process.env.KVORUM_TEST_SAMPLE || (commit.status === 0 ? commit.stdout.trim() : "0");
}

const TIERS = {
  quick() {
    run(bin("biome"), ["check", "."]);
    if (args.length > 0 && !args[0].startsWith("-")) return vitest({}, args);
    vitest({ KVORUM_TEST_TIER: "quick", KVORUM_TEST_SAMPLE: sample() }, args);
    console.log("This was the quick tier. `npm run test:full` runs all tests.");
  },
  sample() {
    const [seconds = SAMPLE_SECONDS, ...flags] = args;
    console.log(`To repeat: KVORUM_TEST_SAMPLE=${sample()} npm run test:sample -- ${seconds}`);
    const env = { KVORUM_TEST_SAMPLE: sample(), KVORUM_TEST_SECONDS: String(seconds) };
    vitest({ ...env, KVORUM_TEST_TIER: "sample" }, flags);
  },
  full() {
    run(bin("biome"), ["check", "."]);
    run(process.execPath, [join(root, "scripts", "build-etcd.mjs")]);
    vitest({}, args);
    run(process.execPath, [join(root, "scripts", "test-runtime.mjs")]);
  },
};

if (!Object.hasOwn(TIERS, tier)) {
  console.error(`"${tier}" is no tier of tests: choose from ${Object.keys(TIERS).join(", ")}`);
  process.exit(2);
}
await setup({ engines: ["sqlite"], wanted: ["rocksdb"] });
TIERS[tier]();
