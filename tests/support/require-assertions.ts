import { beforeEach, expect } from "vitest";
// Not setup files themselves: those run again for each file of tests, and would be added each time.
import "./compare-bytes.ts";
import "./patient-waits.ts";

/**
 * A test that asserts nothing can't fail, and so it fails. Left out are engines, whose conformance
 * kit brings its assertions along, as it runs under any test runner, and tests of whole processes,
 * which compare in functions that throw.
 */
beforeEach(({ task }) => {
  const path = task.file.name;
  const mayThrowInstead = /^(packages\/(backends|rocksdb)|tests\/\w+)\//.test(path);
  if (!mayThrowInstead) expect.hasAssertions();
});
