import { test, vi } from "vitest";
import { testKit } from "../../packages/backends/src/testing/test-kit.ts";
import { diskEngines } from "../support/engines.ts";

/** The conformance kit on RocksDB. The other engines have it in their own folders. */

// The checks of kills and of damage take more than half a minute each on a busy machine.
vi.setConfig({ testTimeout: 300_000 });

if (diskEngines().includes("rocksdb")) testKit("rocksdb");
else {
  console.log("skipped: the conformance of RocksDB, which is not among the engines of this run");
  test.skipIf(true)("conformance", () => {});
}
