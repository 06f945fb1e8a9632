import { dirname } from "node:path";
import { BenchError } from "../bench-error.ts";
import { type Row, rowAlone, rowAt, type Setting } from "../compare/settings.ts";
import { COLD_GETS } from "../engines/cold-gets.ts";
import { runEngineProcess } from "../engines/run-engines.ts";
import { engineLoadOf } from "../engines/step.ts";
import type { ReplayPlan } from "../replay/replay-plan.ts";
import { findWorkloads } from "../workloads/catalogue.ts";
import { FILL } from "../workloads/kv/fill.ts";
import {
  COMPACTION,
  overwrite,
  PUT_DURING_COMPACTION,
} from "../workloads/maintenance/compaction.ts";
import { ownServer, type Workload } from "../workloads/workload.ts";

export interface Script {
  /** False where the store is restored from a snapshot. */
  readonly fills: boolean;
  /** The store for cold reads; undefined leaves them out. */
  readonly cold: { readonly keyCount: number; readonly entropy: number } | undefined;
  /** Puts that make the past revisions to compact. */
  readonly overwrites: number;
  /** Puts a second while the latency is measured. */
  readonly steadyRate: number;
  readonly steadySeconds: number;
  /** Set where a snapshot has a change log. It takes the place of the puts at a steady rate. */
  readonly replay: ReplayPlan | undefined;
}

/**
 * What every engine goes through in one round. It starts without a cache, which the restart turns
 * on. Up to `put` all engines have made the same writes, so each row finds the same store. The last
 * row compacts the revisions that `put` has left. Cold reads have a store of their own, and come
 * first, so that they change no other row.
 */
export function adviceSetting(members: number, script: Script): Setting {
  const [read, list, restart, put] = findWorkloads(["range-uncached", "list", "restart", "put"]);
  const rowOf = (workload: Workload): Row => ({
    ...(members === 1 ? rowAlone(workload) : rowAt(workload, members, "leader")),
    family: members === 1 ? "The runs behind it" : `The runs of ${members} members`,
  });
  const steady = rowOf({ ...put!, name: "put-steady", title: "put at a steady rate" });
  const steadyLoad = { ratePerSecond: script.steadyRate, seconds: script.steadySeconds };
  const before = [...(script.fills ? [FILL] : []), read!, list!, restart!];
  const rows = [
    ...(script.cold ? [{ ...rowOf(COLD_READS), load: script.cold }] : []),
    ...before.map(rowOf),
    ...(script.replay?.rows(rowOf) ?? []),
    rowOf(overwrite(script.overwrites)),
    ...(script.replay ? [] : [{ ...steady, load: steadyLoad }]),
    ...[COMPACTION, put!, PUT_DURING_COMPACTION].map(rowOf),
  ];
  return { members, startsUncached: true, rows };
}

/**
 * The cold reads of `engines`, on a store of their own, while the member idles.
 *
 * Rejected: reading through the member. It keeps mapped what it has read, and on SQLite it
 * prefetches only once the store is large for its memory, so a small store tells nothing.
 */
const COLD_READS: Workload = {
  name: COLD_GETS.name,
  title: `the engine alone: ${COLD_GETS.title}`,
  needsControl: true,
  needsEngine: true,
  async run(context) {
    const { backend, dataDir } = ownServer(context);
    const task = { ...engineLoadOf(context.load), backend: backend!, only: COLD_GETS.name };
    const { results, skipped, failure, signal } = await runEngineProcess(task, dirname(dataDir));
    // A Ctrl-C reaches the engine's process too, which is no fault of the engine.
    if (signal === "SIGINT") throw new BenchError("MISSING", "interrupted");
    if (failure !== undefined) throw new BenchError("CHECK", failure);
    const record = results.get(COLD_GETS.name);
    if (record === undefined) throw new BenchError("MISSING", skipped.get(COLD_GETS.name)!);
    return record.result;
  },
};
