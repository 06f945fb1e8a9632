import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { defineConfig } from "vitest/config";
import { bundledScripts } from "./scripts/package/plugins.mjs";
import { isBundled, retireOutdatedBundle } from "./scripts/package/state.mjs";
import { DEADLINE_MS } from "./tests/support/deadline.ts";
import { RunSummary } from "./tests/support/run-summary.ts";
import { SlowestFirst } from "./tests/support/slowest-first.ts";
import { ISOLATED, KIT_FILES, leftOutOf } from "./tests/support/tiers.ts";

const here = fileURLToPath(new URL(".", import.meta.url));

const UNITS = ["packages/*/src/**/*.test.ts", "tests/*.test.ts", "tests/sim/**/*.test.ts"];
const ENGINES = ["packages/{backends,conformance,rocksdb}/src/**/*.test.ts"];
const PROCESSES = ["bench/src/**/*.test.ts", "tests/**/*.test.ts"];

// What `npm run test:etcd` has built takes precedence over the etcd on PATH.
for (const [variable, folder] of Object.entries({
  KVORUM_TEST_ETCD: "etcd",
  KVORUM_TEST_ETCD_36: "etcd-3.6",
  KVORUM_TEST_ETCD_35: "etcd-3.5",
})) {
  const built = `${here}.kvorum/${folder}/etcd`;
  if (existsSync(built)) process.env[variable] ||= built;
}

retireOutdatedBundle();
// Threads and children then strip the types of a file once, and not at each start.
process.env.NODE_COMPILE_CACHE ??= `${here}.kvorum/compile-cache`;

const tier = process.env.KVORUM_TEST_TIER;

/**
 * Tests run the sources. Executables, threads and children run the bundle, which starts faster, unless
 * it is outdated.
 * No test is retried: a write that is lost once is a fault.
 */
export default defineConfig({
  plugins: isBundled() ? [bundledScripts(here)] : [],
  test: {
    projects: [
      { name: "units", include: UNITS, exclude: [...ENGINES, ...ISOLATED] },
      { name: "stores", include: ENGINES, exclude: ISOLATED },
      { name: "isolated", include: ISOLATED, isolate: true },
      { name: "processes", include: PROCESSES, exclude: [...UNITS, ...ISOLATED] },
    ].map((test) => ({ extends: true, test })),
    // Each project adds its own to these.
    exclude: [...leftOutOf(tier), ...(process.env.KVORUM_TEST_IS_KIT_CHECKED ? [KIT_FILES] : [])],
    ...(tier && { reporters: ["default", new RunSummary()] }),
    // To import everything anew for each file would take as long as most of their tests do.
    isolate: false,
    // More than the two cores of CI: tests wait for disks and elections, most of all the slow ones.
    maxWorkers: tier === "full" ? 4 : 3,
    // The buffers of each embedded member would otherwise start a full collection of all loaded code.
    execArgv: ["--initial-old-space-size=512"],
    setupFiles: [
      "tests/support/reset-heap-flags.ts",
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
