// `npm run test:runtime`: in the archive's Node, the tests of what Node 20 can't run or runs otherwise.
import { existsSync, mkdirSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { RUNTIME_NAME, RUNTIME_VERSION } from "./package/runtime.mjs";
import { npm, root, run, setup } from "./setup.mjs";

/** RocksDB, zstd, and what rests on how Node ends its threads and writes to its sockets. */
const TESTS = [
  ...["packages/rocksdb", "compression/zstd", "compression/load-zstd"],
  ...["recordstream/codings", "peer/snapshot.test", "membership/snapshot-exchange"],
  ...["lmdb/exit-gate", "grpc/src/feed", "gateway/stream-json-call", "e2e/cold-store"],
  "common/scan-thread",
];

if (process.versions.node === RUNTIME_VERSION) {
  await setup({ engines: ["rocksdb"] });
  run(join(root, "node_modules", ".bin", "vitest"), ["run", ...TESTS]);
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
  run(node, [fileURLToPath(import.meta.url)], { env });
} else {
  console.log(`skipped: the archive's Node is for Linux; run this in Node ${RUNTIME_VERSION}`);
}
