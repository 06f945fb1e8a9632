import { type Row, rowAlone, rowAt, type Setting } from "../compare/settings.js";
import type { ReplayPlan } from "../replay/replay-plan.js";
import { findWorkloads } from "../workloads/catalogue.js";
import { COMPACTION, overwrite, PUT_DURING_COMPACTION } from "../workloads/compaction.js";
import { FILL } from "../workloads/kv-workloads.js";
import type { Workload } from "../workloads/workload.js";
import { COLD_READS } from "./cold-reads.js";

export interface Script {
  /** False where the store is restored from a snapshot. */
  readonly fills: boolean;
  /** The store for cold reads. */
  readonly cold: { readonly keyCount: number; readonly entropy: number };
  /** Puts that make the history to compact. */
  readonly overwrites: number;
  /** Puts a second while the latency is measured. */
  readonly steadyRate: number;
  /** Set where a snapshot has history. It takes the place of the puts at a steady rate. */
  readonly replay: ReplayPlan | undefined;
}

/**
 * What every engine goes through in one round. It starts without a cache, which the restart turns
 * on. Up to `put` all engines have made the same writes, so each row finds the same store. The last
 * row compacts the history that `put` has left. Cold reads have a store of their own, and come
 * first, so that they change no other row.
 */
export function adviceSetting(members: number, script: Script): Setting {
  const [read, list, restart, put] = findWorkloads(["range-uncached", "list", "restart", "put"]);
  const rowOf = (workload: Workload): Row => ({
    ...(members === 1 ? rowAlone(workload) : rowAt(workload, members, "leader")),
    family: members === 1 ? "The runs behind it" : `The runs of ${members} members`,
  });
  const steady = rowOf({ ...put!, name: "put-steady", title: "put at a steady rate" });
  const before = [...(script.fills ? [FILL] : []), read!, list!, restart!];
  const rows = [
    { ...rowOf(COLD_READS), load: script.cold },
    ...before.map(rowOf),
    ...(script.replay?.rows(rowOf) ?? []),
    rowOf(overwrite(script.overwrites)),
    ...(script.replay ? [] : [{ ...steady, load: { ratePerSecond: script.steadyRate } }]),
    ...[COMPACTION, put!, PUT_DURING_COMPACTION].map(rowOf),
  ];
  return { members, startsUncached: true, rows };
}
