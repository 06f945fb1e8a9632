import type { StoredObjects } from "../objects/stored-objects.ts";
import type { Workload, WorkloadContext } from "../workloads/workload.ts";

/** What a phase knows of the one server that it measures. */
export interface PhaseContext extends WorkloadContext {
  /** What the server must hold; each phase changes it as it changes the server. */
  readonly objects: StoredObjects;
  /** Bytes of keys and values that the store is filled with. */
  readonly sizeBytes: number;
}

/** One part of the measurement of a store. They run in their order, on one server after the other. */
export type Phase = Workload<PhaseContext>;
