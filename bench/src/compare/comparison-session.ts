import type { LoadOptions } from "../load/load-options.ts";
import type { Growth } from "../snapshot/growth.ts";
import type { Dataset } from "../workloads/kv/dataset.ts";
import type { Comparison, FailedRun, RunRecord } from "./run-record.ts";
import type { Sockets } from "./servers/addresses.ts";
import type { Identity } from "./servers/identity.ts";
import type { Target } from "./servers/target.ts";
import type { Setting } from "./settings.ts";

/** What a comparison is told to measure. */
export interface ComparisonOptions {
  readonly kind: string;
  /** The command line, for the report. */
  readonly command: string;
  readonly targets: readonly Target[];
  readonly settings: readonly Setting[];
  readonly rounds: number;
  /** The endpoints are filled in. */
  readonly load: Omit<LoadOptions, "endpoints">;
  /** The user's keys and values in place of generated ones; made anew for each run. */
  readonly data?: (() => Dataset) | undefined;
  /** The user's snapshot, from which every store is restored. */
  readonly snapshotPath?: string | undefined;
  /** The copies of its keys that the stores get too. */
  readonly growth?: Growth;
  /** The snapshot is the recording, which other users of the machine may read. */
  readonly isSnapshotPublic?: boolean;
  /** Records the peak of anonymous memory in each run. */
  readonly watchesMemory?: boolean;
  /** A server that has failed once is not measured again. */
  readonly dropsFailed?: boolean;
  /** Clients and peers speak TLS, with an authority made for this comparison. */
  readonly isSecure: boolean;
  /** Somebody else runs the servers, so their size, settings and machines are unknown. */
  readonly isRunning?: boolean;
  /** Added between the members of a cluster. */
  readonly roundTripMs?: number;
  /** Extra arguments for every server, after its default ones. */
  readonly moreArgs?: readonly string[];
  /** Where the CPU profiles of the servers go. Default: none are taken. */
  readonly profileDir?: string | undefined;
  /** Where the servers keep their data; removed afterwards. */
  readonly scratchDir?: string | undefined;
  /** Asked before each step: true ends the comparison with what it has measured. */
  readonly isInterrupted: () => boolean;
  /** What the report says of the load, where it isn't one of keys and values of one size. */
  readonly described?: Readonly<Record<string, string | number>>;
  /** Told before each step. */
  readonly onStep: (step: string, done: number, total: number) => void;
}

/** A comparison under way: its options, and what it has measured so far. */
export interface Session {
  readonly options: ComparisonOptions;
  readonly directory: string;
  readonly identity: Identity | undefined;
  /** Set where only these can keep other users from the servers' data. */
  readonly sockets: Sockets | undefined;
  readonly runs: RunRecord[];
  readonly failures: FailedRun[];
  /** How servers were started, by the target's name. */
  readonly commandLines: Map<string, Map<number, string>>;
  step(what: string): void;
  /** The report of what has been measured until now. */
  soFar(): Promise<Comparison>;
}
