import { join } from "node:path";
import type { ComparisonOptions, Session } from "../compare/comparison-session.js";
import { MemoryWatch } from "../compare/memory-watch.js";
import { inSession, orderOf, runRow, withHosts } from "../compare/run-comparison.js";
import type { Comparison } from "../compare/run-record.js";
import type { Snapshot } from "../compare/server-process.js";
import { type Row, rowAlone, rowAt, type Setting } from "../compare/settings.js";
import type { Target } from "../compare/target.js";
import { writePrivateCopy } from "../snapshot/private-copy.js";
import { findWorkloads } from "../workloads/catalogue.js";
import { COMPACTION, overwrite } from "../workloads/compaction.js";
import { FILL } from "../workloads/kv-workloads.js";
import type { Workload } from "../workloads/workload.js";

export interface Script {
  /** False where the store is restored from a snapshot. */
  readonly fills: boolean;
  /** Puts that make the history to compact. */
  readonly overwrites: number;
  /** Puts a second while the latency is measured. */
  readonly steadyRate: number;
}

/**
 * What every engine goes through in one round. It starts without a cache, which the restart turns
 * on. Up to the last row all engines have made the same writes, so each row finds the same store.
 */
export function adviceSetting(members: number, script: Script): Setting {
  const [read, list, restart, put] = findWorkloads(["range-uncached", "list", "restart", "put"]);
  const rowOf = (workload: Workload): Row => ({
    ...(members === 1 ? rowAlone(workload) : rowAt(workload, members, "leader")),
    family: members === 1 ? "The runs behind it" : `The runs of ${members} members`,
  });
  const steady = rowOf({ ...put!, name: "put-steady", title: "put at a steady rate" });
  const before = [...(script.fills ? [FILL] : []), read!, list!, restart!];
  return {
    members,
    rows: [
      ...[...before, overwrite(script.overwrites)].map(rowOf),
      { ...steady, load: { ratePerSecond: script.steadyRate } },
      ...[COMPACTION, put!].map(rowOf),
    ],
  };
}

/**
 * Measures one engine at a time, each round on a new store.
 * @param snapshotPath the user's file, from which every store is restored
 */
export function runAdvice(
  options: ComparisonOptions,
  snapshotPath: string | undefined,
): Promise<Comparison> {
  const { settings, targets, rounds } = options;
  const steps = settings.reduce((sum, { rows }) => sum + 1 + rows.length, 0);
  return inSession(options, steps * targets.length * rounds, async (session) => {
    let snapshot: Snapshot | undefined;
    if (snapshotPath !== undefined) {
      snapshot = { file: join(session.directory, "snapshot.db"), isBare: true };
      await writePrivateCopy({ from: snapshotPath, to: snapshot.file });
    }
    for (let round = 0; round < rounds; round++) {
      for (const setting of settings) {
        for (const target of orderOf(targets, round)) {
          await runScript(session, { setting, target, round, snapshot });
        }
      }
    }
  });
}

interface Turn {
  readonly setting: Setting;
  readonly target: Target;
  readonly round: number;
  readonly snapshot: Snapshot | undefined;
}

async function runScript(session: Session, turn: Turn): Promise<void> {
  const { setting, target, round, snapshot } = turn;
  // One failure rules an engine out, so its other rounds would be lost time.
  if (session.failures.some((failure) => failure.target === target.name)) return;
  const memory = new MemoryWatch();
  const start = {
    ...{ targets: [target], members: setting.members, memory, snapshot, isUncached: true },
    directory: join(session.directory, "store"),
  };
  try {
    await withHosts(session, start, async ([host]) => {
      if (host === undefined) return;
      for (const row of setting.rows) if (!(await runRow(session, host, row, { round }))) return;
    });
  } finally {
    memory.stop();
  }
}
