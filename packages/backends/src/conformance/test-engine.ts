import { testCommits, testLargeCommits } from "./commits.js";
import { ConformanceContext, type ConformanceOptions } from "./context.js";
import { testCorruption } from "./corruption.js";
import { testDefragmentation } from "./defragmentation.js";
import { testEventLoop } from "./event-loop.js";
import { testFiles } from "./files.js";
import { testFullDisk } from "./full-disk.js";
import { testKill } from "./kill.js";
import { testLifecycle } from "./lifecycle.js";
import { testRandomOperations } from "./random-operations.js";
import { testLongScans, testScans } from "./scans.js";
import { testViews } from "./views.js";

/**
 * The conformance kit: tests for everything that Kvorum relies on in a storage engine. An engine
 * that passes can back a member. It works in temporary directories, asserts with node:assert, and
 * takes some ten seconds on two idle cores.
 */
export function testEngine(options: ConformanceOptions): void {
  const context = new ConformanceContext(options);
  // Tests that need their own store come last, after those that leave much in the shared one.
  testCommits(context);
  testEventLoop(context);
  testScans(context);
  testViews(context);
  testLargeCommits(context);
  testLongScans(context);
  testDefragmentation(context);
  testLifecycle(context);
  testFiles(context);
  testRandomOperations(context, () => beginKill());
  const beginKill = testKill(context);
  testFullDisk(context);
  testCorruption(context);
}
