import { existsSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { isBundled } from "../../scripts/package/state.mjs";

// The sources would take longer to load than the rest of a start.
const { loadEngine } = await import(isBundled() ? "../../dist/engine.js" : "@kvorum/backends");

/** Below the five seconds after which a member counts as standing still. */
const SLOW_COMMIT_MS = 2_500;

const lmdb = await loadEngine("lmdb");

async function stalled(directory, name) {
  while (existsSync(join(dirname(directory), name))) await delay(20);
}

/**
 * LMDB, whose commits wait as long as the file `stall` stands beside its directory, and are slow while
 * `slow` does. A store that came from a leader can't be read through, and so not be installed, as long
 * as `stall-install` does.
 */
export const engine = {
  name: "stalling",
  capabilities: lmdb.capabilities,
  async open(options) {
    const backend = await lmdb.open(options);
    const commit = backend.commit.bind(backend);
    backend.commit = async (ops) => {
      await stalled(options.directory, "stall");
      if (existsSync(join(dirname(options.directory), "slow"))) await delay(SLOW_COMMIT_MS);
      return commit(ops);
    };
    const view = backend.view.bind(backend);
    backend.view = async (...how) => {
      if (basename(options.directory) !== "db") await stalled(options.directory, "stall-install");
      return view(...how);
    };
    return backend;
  },
};
