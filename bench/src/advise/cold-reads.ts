import { dirname } from "node:path";
import { BenchError } from "../bench-error.js";
import { COLD_GETS } from "../engines/cold-gets.js";
import { runEngineProcess } from "../engines/run-engines.js";
import { ownServer, type Workload } from "../workloads/workload.js";

/**
 * The cold reads of `engines`, on a store of their own, while the member idles.
 *
 * Rejected: reading through the member. It keeps mapped what it has read, and on SQLite it
 * prefetches only once the store is large for its memory, so a small store tells nothing.
 */
export const COLD_READS: Workload = {
  name: COLD_GETS.name,
  title: `the engine alone: ${COLD_GETS.title}`,
  needsControl: true,
  needsEngine: true,
  async run(context) {
    const { backend, dataDir } = ownServer(context);
    const { keyCount, valueBytes, entropy } = context.load;
    const task = { backend: backend!, keyCount, valueBytes, entropy, only: COLD_GETS.name };
    const { results, skipped, failure, signal } = await runEngineProcess(task, dirname(dataDir));
    // A Ctrl-C reaches the engine's process too, which is no fault of the engine.
    if (signal === "SIGINT") throw new BenchError("MISSING", "interrupted");
    if (failure !== undefined) throw new BenchError("CHECK", failure);
    const record = results.get(COLD_GETS.name);
    if (record === undefined) throw new BenchError("MISSING", skipped.get(COLD_GETS.name)!);
    return record.result;
  },
};
