import { BenchError } from "../bench-error.ts";
import type { LoadOptions } from "../load/load-options.ts";
import type { LoadResult } from "../load/load-result.ts";
import type { YieldTurn } from "../load/sliced-load.ts";
import type { Dataset } from "./kv/dataset.ts";

/** What a workload may do to the server beyond its requests, where the run owns it. */
export interface ServerControl {
  readonly dataDir: string;
  /** The addresses of all members, whichever of them the load goes to. */
  readonly endpoints: readonly string[];
  /** The value of `--backend`; undefined for etcd. */
  readonly backend: string | undefined;
  /** Stops the server as an operator does and starts it on the same data. */
  restart(): Promise<StartCost>;
  /** Starts another server on an empty directory, and ends it when it has responded. */
  startEmpty(): Promise<StartCost>;
  /** Restores a snapshot file into a new data directory and starts a server on it. */
  restore(file: string): Promise<RestoredServer>;
}

export interface StartCost {
  /** From the start of the process to its first response. */
  readonly readyMs: number;
  /** Processor time until then; NaN where the system does not tell. */
  readonly cpuMs: number;
}

export interface RestoredServer {
  readonly endpoint: string;
  /** What the restoring alone took. */
  readonly restoreMs: number;
  stop(): Promise<void>;
}

export interface WorkloadContext {
  readonly load: LoadOptions;
  /** Undefined against a server that somebody else runs. */
  readonly server: ServerControl | undefined;
  /** The user's keys and values, in place of generated ones; see `datasetOf`. */
  readonly data?: Dataset | undefined;
  /** Set in a process that runs a share of the load. */
  readonly team?: Team;
  /** Loads of unary calls call this once connected, so they are not charged for connecting. */
  readonly onConnected?: (() => void) | undefined;
  /** Set where servers take turns. A workload that does not use it runs in one turn. */
  readonly yieldTurn?: YieldTurn | undefined;
}

/** The generator processes of one load, as one of them sees them. */
export interface Team {
  /** Its own place, from 0. */
  readonly index: number;
  readonly size: number;
  /** Resolves once all have called it. */
  meet(): Promise<void>;
}

/** A thing to measure. The steps of `engines` are workloads too, with a context of their own. */
export interface Workload<Context = WorkloadContext, Result = LoadResult> {
  /** As on the command line. */
  readonly name: string;
  /** One line for people. */
  readonly title: string;
  /** Heading under which a report shows it. */
  readonly family?: string;
  /** Titles of the result's parts, each a row of the report behind this one. */
  readonly parts?: Readonly<Record<string, string>>;
  /** True where it runs only if it is named. */
  readonly isOptional?: boolean;
  /** True where every key of the key space must have been put before. */
  readonly needsFill?: boolean;
  /** True where it reads records: its result gets the server's cache hit ratio. */
  readonly isRead?: boolean;
  /** True where it writes: the rate of a closed loop counts until the engine has committed. */
  readonly isWrite?: boolean;
  /** True where the server must be started without its cache of records. */
  readonly isUncached?: boolean;
  /** True where the run must own the server, which must keep its data. */
  readonly needsControl?: boolean;
  /** True where its keys and values come from `datasetOf`, so that they may be a snapshot's. */
  readonly takesData?: boolean;
  /** True where it calls an engine of Kvorum, so that etcd is left out. */
  readonly needsEngine?: boolean;
  /** True where it compacts or defragments the store, the keys of others included. */
  readonly touchesWholeStore?: boolean;
  /** True where several processes may each run a share of it. */
  readonly canSplit?: boolean;
  /** True where a load with a rate makes it an open loop; the others set their own pace. */
  readonly takesRate?: boolean;
  /** True where its closed loop has the load's streams; the others set their own. */
  readonly takesStreams?: boolean;
  /** True where it opens the same connections whatever the load says. */
  readonly hasFixedConnections?: boolean;
  /** The most of the load's connections that it uses; undefined means all. */
  readonly connectionsMax?: number;
  /** Brings the server into the state that `run` measures; nothing of it is timed or charged. */
  readonly prepare?: (context: Context) => Promise<unknown>;
  run(context: Context): Promise<Result>;
  /** Waits for work that `run` left in the background. That work is charged, but not timed. */
  readonly settle?: (context: WorkloadContext) => Promise<unknown>;
}

/** @throws BenchError "CHECK" against a server that somebody else runs */
export function ownServer({ server }: WorkloadContext): ServerControl {
  if (server !== undefined) return server;
  throw new BenchError("CHECK", "this workload needs a server that the bench has started");
}
