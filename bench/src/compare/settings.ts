import { BenchError } from "../bench-error.ts";
import type { LoadOptions } from "../load/load-options.ts";
import { FILL } from "../workloads/kv/fill.ts";
import type { Workload } from "../workloads/workload.ts";
import type { Side } from "./measure-run.ts";
import type { ReportedWorkload } from "./run-record.ts";

/** A workload in one setting: a row of the report. */
export interface Row extends ReportedWorkload {
  readonly workload: Workload;
  readonly side: Side;
  /** Where its load differs from that of the comparison. */
  readonly load?: Partial<Omit<LoadOptions, "endpoints">>;
}

/** Servers of one size, and what is asked of each. */
export interface Setting {
  /** Processes of one target. */
  readonly members: number;
  readonly rows: readonly Row[];
  /** Each row gets servers of its own, so that no result depends on the rows before it. */
  readonly isIsolated?: boolean;
  /** Default: "servers" if the rows are isolated, otherwise "rows". */
  readonly interleaving?: Interleaving;
  /** The servers start without their cache of records, which a restart turns on. */
  readonly startsUncached?: boolean;
}

/**
 * What alternates within a round.
 * - "slices": all servers are up and take short turns; those that wait are suspended.
 * - "rows": all servers are up, and each row runs on one after the other.
 * - "servers": one server at a time is started, runs its rows, and is removed.
 */
export type Interleaving = "slices" | "rows" | "servers";

/** How many members a comparison may have: one, or the least that outlives a failure. */
const MEMBERS: readonly number[] = [1, 3];

/** "1,3" of the command line. @throws BenchError "USAGE" */
export function parseMembers(text: string): number[] {
  const members = text.split(",").map(Number);
  if (members.some((count) => !MEMBERS.includes(count)) || new Set(members).size < members.length) {
    throw new BenchError("USAGE", `--members ${text}: must be ${MEMBERS.join(", ")} or both`);
  }
  return members;
}

/**
 * The rows of every size: for one process each workload; for three members each workload at the
 * leader and again at a follower, without those that must own the one server. They are isolated.
 */
export function settingsOf(members: readonly number[], workloads: readonly Workload[]): Setting[] {
  const filled = workloads.some((workload) => workload.needsFill) ? [FILL] : [];
  return members.map((count) => {
    if (count === 1)
      return { members: 1, rows: [...filled, ...workloads].map(rowAlone), isIsolated: true };
    const shared = workloads.filter((workload) => !workload.needsControl);
    const rows = (["leader", "follower"] as const).flatMap((side) =>
      shared.map((workload) => rowAt(workload, count, side)),
    );
    const filling = filled.map((workload) => rowAt(workload, count, "leader"));
    return { members: count, rows: [...filling, ...rows], isIsolated: true };
  });
}

/** The row that fills the key space; undefined where none is needed. */
export function fillRow({ rows }: Setting): Row | undefined {
  return rows.find((row) => row.workload === FILL);
}

/** What the report calls a workload that runs at the only member, or at the leader of several. */
export function rowName(workload: string, members: number): string {
  return members === 1 ? workload : `${workload}@${members}-leader`;
}

export function rowAlone(workload: Workload): Row {
  const { name, title, family } = workload;
  return { workload, name, title, side: "leader", ...(family && { family }) };
}

export function rowAt(workload: Workload, members: number, side: Side): Row {
  return {
    workload,
    side,
    name: `${workload.name}@${members}-${side}`,
    title: `${workload.title}; ${side === "leader" ? "at the leader" : "at a follower"}`,
    family: `Three members, load ${side === "leader" ? "at the leader" : "at a follower"}`,
  };
}
