import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { isBundled } from "../../scripts/package/state.mjs";

// The sources would take longer to load than the rest of a start. In a test's own process, vitest
// can't resolve an `import` of the bundle from here.
const { loadEngine } = isBundled()
  ? createRequire(import.meta.url)("../../dist/engine.js")
  : await import("@kvorum/backends");

const leveldb = await loadEngine("leveldb");

/** A module with a name of its own. Its commits wait while the file `gate` is in the data directory. */
export const engine = {
  name: "gated",
  capabilities: leveldb.capabilities,
  async open(options) {
    const backend = await leveldb.open(options);
    const commit = backend.commit.bind(backend);
    backend.commit = async (ops) => {
      while (existsSync(join(dirname(dirname(options.directory)), "gate"))) await delay(20);
      return commit(ops);
    };
    return backend;
  },
};
