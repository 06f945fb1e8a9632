// `npm run test:runtime`: runs the runtime tier (tests/support/tiers.ts) in the archive's Node.
import { existsSync, mkdirSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { RUNTIME_NAME, RUNTIME_VERSION } from "./package/runtime.mjs";
import { npm, root, run, setup } from "./setup.mjs";

if (process.versions.node === RUNTIME_VERSION) {
  await setup({ engines: ["rocksdb"] });
  // The default engine, and the one that Node 20 can't load.
  const engines = { KVORUM_TEST_ENGINES: "lmdb,rocksdb", KVORUM_POWER_BACKENDS: "rocksdb" };
  const env = { ...engines, ...process.env, KVORUM_TEST_TIER: "runtime" };
  run(join(root, "node_modules", ".bin", "vitest"), ["run", ...process.argv.slice(2)], { env });
} else if (process.platform === "linux") {
  const place = join(root, ".kvorum", `node-${RUNTIME_VERSION}`);
  const node = join(place, "node_modules", RUNTIME_NAME, "bin", "node");
  if (!existsSync(node)) {
    console.log(`Installing Node ${RUNTIME_VERSION}, once`);
    mkdirSync(place, { recursive: true });
    const runtime = `${RUNTIME_NAME}@${RUNTIME_VERSION}`;
    npm(["install", "--prefix", place, "--no-save", "--no-package-lock", runtime]);
  }
  const env = { ...process.env, PATH: `${dirname(node)}${delimiter}${process.env.PATH}` };
  run(node, [fileURLToPath(import.meta.url), ...process.argv.slice(2)], { env });
} else {
  console.log(`skipped: the archive's Node is for Linux; run this in Node ${RUNTIME_VERSION}`);
}
