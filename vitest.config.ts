import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { defineConfig } from "vitest/config";
import { WORKSPACE_ENTRIES } from "./scripts/package/workspace-entries.mjs";
import { DEADLINE_MS } from "./tests/support/deadline.ts";
import { ListSkips } from "./tests/support/list-skips.ts";
import { SlowestFirst } from "./tests/support/slowest-first.ts";
import { filesLeftOut, ISOLATED, tierOf } from "./tests/support/tiers.ts";

const here = fileURLToPath(new URL(".", import.meta.url));

const UNITS = ["packages/*/src/**/*.test.ts", "tests/*.test.ts", "tests/sim/**/*.test.ts"];
const ENGINES = ["packages/{backends,conformance,rocksdb}/src/**/*.test.ts"];
const PROCESSES = ["bench/src/**/*.test.ts", "tests/**/*.test.ts"];
const AFTER_UNITS = { sequence: { groupOrder: 1 } };

// What `npm run test:etcd` has built takes precedence over the etcd on PATH.
for (const [variable, folder] of Object.entries({
  KVORUM_TEST_ETCD: "etcd",
  KVORUM_TEST_ETCD_36: "etcd-3.6",
  KVORUM_TEST_ETCD_35: "etcd-3.5",
})) {
  const built = `${here}.kvorum/${folder}/etcd`;
  if (existsSync(built)) process.env[variable] ||= built;
}

const tier = process.env.KVORUM_TEST_TIER;
const leftOut = filesLeftOut(process.env);
/** A reporter, because this file itself is evaluated once for each project. */
const skippedFiles = {
  onInit() {
    for (const file of tier === "sample" ? leftOut : []) {
      if (tierOf(file) === "sample") console.log(`skipped: ${file} is not in this sample`);
    }
  },
};

/**
 * Tests run against the sources; workers and executables come from the build that precedes them.
 * No test is retried: a write that is lost once is a fault.
 */
export default defineConfig({
  resolve: {
    alias: [...WORKSPACE_ENTRIES].map(([name, source]) => ({
      find: new RegExp(`^${name}$`),
      replacement: `${here}${source}.ts`,
    })),
  },
  test: {
    projects: [
      { name: "units", include: UNITS, exclude: [...ENGINES, ...ISOLATED] },
      { name: "stores", include: ENGINES, exclude: ISOLATED, ...AFTER_UNITS },
      { name: "isolated", include: ISOLATED, isolate: true, ...AFTER_UNITS },
      { name: "processes", include: PROCESSES, exclude: [...UNITS, ...ISOLATED], ...AFTER_UNITS },
    ].map((test) => ({ extends: true, test })),
    // Each project adds its own to these.
    exclude: leftOut,
    ...(tier && { reporters: ["default", skippedFiles, new ListSkips()] }),
    // To import everything anew for each file would take as long as most of their tests do.
    isolate: false,
    // More than the two cores of CI: tests wait for disks and elections, most of all the slow ones.
    maxWorkers: tier === "guard" || tier === "full" ? 4 : 3,
    setupFiles: [
      "tests/support/record-cost.ts",
      "tests/support/require-assertions.ts",
      "tests/support/end-children.ts",
    ],
    sequence: { sequencer: SlowestFirst },
    // These only end a test that hangs. One that is starved of CPU must be able to finish.
    testTimeout: 120_000,
    hookTimeout: 120_000,
    expect: { poll: { timeout: DEADLINE_MS } },
  },
});
