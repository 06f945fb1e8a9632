import { fileURLToPath } from "node:url";
import { testEngine } from "@kvorum/conformance";
import { test } from "vitest";
import { diskEngines } from "../support/engines.ts";

/** The conformance kit on RocksDB. The other engines have it in their own folders. */

const ENGINE = fileURLToPath(new URL("../../packages/rocksdb/src/engine.ts", import.meta.url));
/** The store has a dozen files, and is opened anew for each damage to one. */
const TIMEOUT_MS = 180_000;

if (diskEngines().includes("rocksdb")) {
  testEngine({
    engine: ENGINE,
    // The kit passes a timeout only for a slow check.
    test: (name, run, timeoutMs = TIMEOUT_MS) => test(name, run, timeoutMs),
  });
} else {
  console.log("skipped: the conformance of RocksDB, which is not among the engines of this run");
  test.skipIf(true)("conformance", () => {});
}
