// `npm test`: installs, builds, lints, and runs every test; `npm test -- packages/raft` runs some.
import { join } from "node:path";
import { root, run, setup } from "./setup.mjs";
import { leftOutOf } from "./test-sample.mjs";

await setup({ engines: ["sqlite"], wanted: ["rocksdb"] });
const bin = (name) => join(root, "node_modules", ".bin", name);
run(bin("biome"), ["check", "."]);
const sample = process.env.KVORUM_TEST_SAMPLE;
for (const path of leftOutOf(sample))
  console.log(`skipped: ${path} is not in the sample ${sample}`);
run(bin("vitest"), ["run", ...process.argv.slice(2)]);
