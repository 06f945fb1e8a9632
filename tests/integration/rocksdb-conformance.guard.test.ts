import { fileURLToPath } from "node:url";
import { testEngine } from "@kvorum/conformance";
import { test } from "vitest";
import { diskEngines } from "../support/engines.ts";
import { sampleOf } from "../support/sample.ts";

/** The conformance kit on RocksDB. The other engines have it in their own folders. */

const ENGINE = fileURLToPath(new URL("../../packages/rocksdb/src/engine.ts", import.meta.url));
/** All slow checks take over two minutes. tests/e2e kills RocksDB and cuts its power anyway. */
const SLOW_CHECKS_IN_SAMPLE = 4;
/** The store has a dozen files, and is opened anew for each damage to one. */
const TIMEOUT_MS = 180_000;

if (diskEngines().includes("rocksdb")) {
  const slow = new Map<string, [run: () => Promise<void>, timeoutMs: number]>();
  testEngine({
    engine: ENGINE,
    // The kit passes a timeout only for a slow check.
    test: (name, run, timeoutMs?: number) =>
      timeoutMs === undefined ? test(name, run, TIMEOUT_MS) : slow.set(name, [run, timeoutMs]),
  });
  for (const name of sampleOf([...slow.keys()], SLOW_CHECKS_IN_SAMPLE)) {
    test(name, ...slow.get(name)!);
  }
} else {
  console.log("skipped: the conformance of RocksDB, which is not among the engines of this run");
  test.skipIf(true)("conformance", () => {});
}
