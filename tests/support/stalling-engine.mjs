import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { loadEngine } from "@kvorum/backends";

const lmdb = await loadEngine("lmdb");

/** LMDB, whose commits wait as long as the file `stall` stands beside its directory. */
export const engine = {
  name: "stalling",
  capabilities: lmdb.capabilities,
  async open(options) {
    const backend = await lmdb.open(options);
    const commit = backend.commit.bind(backend);
    backend.commit = async (ops) => {
      while (existsSync(join(dirname(options.directory), "stall"))) await delay(20);
      return commit(ops);
    };
    return backend;
  },
};
