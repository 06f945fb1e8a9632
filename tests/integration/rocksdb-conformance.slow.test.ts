import { test } from "vitest";
import { testKit } from "../../packages/backends/src/testing/test-kit.ts";
import { diskEngines } from "../support/engines.ts";

/** The conformance kit on RocksDB. The other engines have it in their own folders. */

if (diskEngines().includes("rocksdb")) testKit("rocksdb");
else {
  console.log("skipped: the conformance of RocksDB, which is not among the engines of this run");
  test.skipIf(true)("conformance", () => {});
}
