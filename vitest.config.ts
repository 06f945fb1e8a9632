import { fileURLToPath } from "node:url";
import { defineConfig } from "vitest/config";
import { leftOutOf } from "./scripts/test-sample.mjs";
import { FirstTries } from "./tests/support/first-tries.js";
import { SlowestFirst } from "./tests/support/slowest-first.js";

const here = fileURLToPath(new URL(".", import.meta.url));

const ENGINES = ["packages/{backends,rocksdb}/src/**/*.test.ts"];

/** Those of the engines that mock modules, or count what the process and native libraries hold. */
const ALONE = [
  "packages/backends/src/common/{open-by-form,idle-check,read-ahead,unsynced-store}.test.ts",
  "packages/backends/src/directory-lock.refusal.test.ts",
  "packages/backends/src/lmdb/{environment,exit-gate,page-set,start-commits}.test.ts",
  "packages/backends/src/sqlite/{library,journal,checkpoints}.test.ts",
  "packages/rocksdb/src/{read-ahead,disk-pace,engine,held-files}.test.ts",
];

/** Tests run against the sources; workers and executables come from the build that precedes them. */
export default defineConfig({
  resolve: {
    alias: [
      { find: /^@kvorum\/([a-z]+)$/, replacement: `${here}packages/$1/src/index.ts` },
      { find: "@kvorum/base/node", replacement: `${here}packages/base/src/node.ts` },
      { find: /^@kvorum\/([a-z]+)\/([a-z]+)$/, replacement: `${here}packages/$1/src/$2/index.ts` },
    ],
  },
  test: {
    projects: [
      {
        extends: true,
        test: {
          name: "processes",
          include: ["bench/src/**/*.test.ts", "tests/**/*.test.ts"],
        },
      },
      { extends: true, test: { name: "stores", include: ENGINES, exclude: ALONE } },
      { extends: true, test: { name: "stores alone", include: ALONE, isolate: true } },
      {
        extends: true,
        test: {
          name: "units",
          include: ["packages/*/src/**/*.test.ts"],
          exclude: ENGINES,
          sequence: { groupOrder: 1 },
        },
      },
    ],
    // Each project adds its own to these.
    exclude: leftOutOf(process.env.KVORUM_TEST_SAMPLE),
    // To import everything anew for each file would take as long as most of their tests do.
    isolate: false,
    // One more than cores in CI: much of it waits for disks and elections.
    maxWorkers: 3,
    setupFiles: ["tests/support/require-assertions.ts", "tests/support/end-children.ts"],
    sequence: { sequencer: SlowestFirst },
    testTimeout: 60_000,
    hookTimeout: 60_000,
    // How long an `expect.poll` waits; a second is over soon where many processes share a processor.
    expect: { poll: { timeout: 10_000 } },
    // Real processes on a shared machine: one that starved is given a second try, and the report says
    // why. At a desk every failure shows at once.
    ...(process.env.CI ? { retry: 1, reporters: ["default", new FirstTries()] } : {}),
  },
});
