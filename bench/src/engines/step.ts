import type { Engine } from "@kvorum/backends";
import type { RunRecord } from "../compare/run-record.ts";
import type { LoadOptions } from "../load/load-options.ts";
import type { LoadResult } from "../load/load-result.ts";
import type { Workload } from "../workloads/workload.ts";
import type { CheckedStore } from "./checked-store.ts";

/** The options of a load that mean something without a server. */
export function engineLoadOf(load: Omit<LoadOptions, "endpoints">) {
  const { keyCount, keyBytes, valueBytes, valueRange, entropy, distribution, seed, seconds } = load;
  return { keyCount, keyBytes, valueBytes, valueRange, entropy, distribution, seed, seconds };
}

export type EngineLoad = Pick<LoadOptions, keyof ReturnType<typeof engineLoadOf>>;

/** One round of one engine. */
export interface EngineTask extends EngineLoad {
  /** Exists, and is empty. */
  readonly directory: string;
  /** The only step to run. Default: all. */
  readonly only?: string;
}

export interface StepContext extends EngineTask {
  readonly engine: Engine;
  readonly store: CheckedStore;
  /** The records of a full commit. */
  readonly commitRecords: number;
}

/** What one step measured: `count` of `unit` in `ms`. */
export interface StepResult
  extends Partial<Pick<RunRecord, "storeBytes" | "writeAmplification" | "cpuSeconds">>,
    Pick<RunRecord, "counters">,
    Partial<Pick<LoadResult, "figures" | "timeline">> {
  readonly unit: string;
  readonly count: number;
  readonly ms: number;
  readonly latenciesMs?: readonly number[];
}

/** A step with `needsControl` closes its store and reopens it, so the engine must be persistent. */
export interface EngineStep extends Workload<StepContext, StepResult> {
  /** It gets a new, empty store; the step before it must have closed the old one. */
  readonly startsAnew?: true;
}
