import { join } from "node:path";
import type { Phase, PhaseContext } from "../large/phase.ts";
import type { WorkloadContext } from "../workloads/workload.ts";
import type { ComparisonOptions, Session } from "./comparison-session.ts";
import { inSession, runRow, withHosts } from "./run-comparison.ts";
import type { Comparison } from "./run-record.ts";
import type { Target } from "./servers/target.ts";
import { type Row, rowAlone, type Setting } from "./settings.ts";

export interface StoreOptions {
  readonly phases: readonly Phase[];
  /** What a server's phases share; made anew for each server. */
  readonly share: () => Omit<PhaseContext, "load" | "server">;
  /** Given the report after each phase, so that a run that is cut leaves what it has. */
  readonly keep: (soFar: Comparison) => void;
}

/** The phases as rows of a report. */
export function storeSetting(phases: readonly Phase[]): Setting {
  return { members: 1, rows: phases.map((phase) => rowOf(phase)) };
}

/**
 * Measures one server after the other, each alone on the machine and with its disk to itself: all
 * phases of one, then its data are removed. What follows a failed filling is left out.
 */
export function runStore(options: ComparisonOptions, store: StoreOptions): Promise<Comparison> {
  const steps = options.targets.length * (1 + store.phases.length);
  return inSession(options, steps, async (session) => {
    for (const target of options.targets) {
      if (!options.isInterrupted()) await runHost(session, target, store);
    }
  });
}

/** The phases of one host, from its start to its end. */
async function runHost(session: Session, target: Target, store: StoreOptions): Promise<void> {
  const { phases } = store;
  const directory = join(session.directory, "store");
  const start = { targets: [target], directory, members: 1, watchesMemory: true };
  const share = store.share();
  await withHosts(session, start, async ([host]) => {
    if (host === undefined) return;
    for (const phase of phases) {
      const isRight = await runRow(session, host, rowOf(phase, share), { round: 0 });
      store.keep(await session.soFar());
      if (!isRight && phase === phases[0]) return;
    }
  });
}

function rowOf(phase: Phase, share?: Omit<PhaseContext, "load" | "server">): Row {
  const run = async (context: WorkloadContext) => {
    const before = share!.objects.putBytes;
    const result = await phase.run({ ...context, ...share! });
    return { ...result, putBytes: share!.objects.putBytes - before };
  };
  return rowAlone({ name: phase.name, title: phase.title, family: "Phases", run });
}
