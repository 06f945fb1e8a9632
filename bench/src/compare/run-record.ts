import type { EngineCounters } from "@kvorum/backends";
import type { LoadResult } from "../load/load-result.ts";
import type { Ratio } from "../statistics/paired-ratio.ts";
import type { Limit } from "./time/limit.ts";
import type { StorePoint } from "./time/store-points.ts";
import type { TimeSpent } from "./time/time-spent.ts";
import type { UsagePoint } from "./usage/usage-points.ts";

/**
 * One run of one workload on one target, with what it cost the server. Its limit is absent where no
 * member served it throughout, and in reports of releases up to 0.5.0.
 */
export interface RunRecord extends Partial<Limit> {
  readonly workload: string;
  readonly target: string;
  /** Counts from 0; the runs of one round of a workload were made one after the other. */
  readonly round: number;
  readonly result: LoadResult;
  /** Undefined where the system does not tell. */
  readonly cpuSeconds: number | undefined;
  readonly rssBytes: number | undefined;
  /** The most that the process ever had, each member's own peak added up. */
  readonly rssPeakBytes?: number | undefined;
  /** What the server used over time, all members together. */
  readonly usage?: readonly UsagePoint[];
  /**
   * Memory not backed by files, at the end of the run and at its peak; in a cluster, that of the
   * member with the most. Set only if memory was watched.
   */
  readonly anonymousBytes?: number;
  readonly anonymousPeakBytes?: number;
  /** Only of a cluster, whose other figures are sums over its members. */
  readonly leaderCpuSeconds?: number | undefined;
  readonly leaderRssBytes?: number | undefined;
  /** The figures behind `limitedBy`. */
  readonly timeSpent?: TimeSpent;
  /** The store of one member over time; only of runs of five seconds or more. */
  readonly store?: readonly StorePoint[] | undefined;
  /** Bytes of the keys and values that the run put, as a member has counted them. */
  readonly putBytes?: number | undefined;
  /** The engine's own counters; in a cluster, those of the first member that got the load. */
  readonly counters?: CounterChanges | undefined;
  /** Bytes of the keys and values that the run reads from the engine, past the member's cache. */
  readonly engineReadBytes?: number | undefined;
  /** CPU time of all generator processes. */
  readonly generatorCpuSeconds?: number;
  /** Cores that other processes kept busy meanwhile, on average; undefined where not known. */
  readonly otherCores?: number | undefined;
  /** Bytes sent to the disk for each byte of keys and values put; undefined where nothing was. */
  readonly writeAmplification: number | undefined;
  /** All of the data directory; undefined of a server that somebody else runs. */
  readonly diskBytes?: number;
  /** The data directory without the write-ahead log. */
  readonly storeBytes?: number;
  /** By how much the size in use grew during the run, for each member. */
  readonly storeGrowthBytes?: number;
}

export type CounterChanges = Readonly<Record<string, readonly [before: number, after: number]>>;

/** A counter that is absent on one side, such as that of an empty level, counts as 0 there. */
export function counterChanges(
  before: EngineCounters,
  after: EngineCounters,
): CounterChanges | undefined {
  const names = Object.keys({ ...after, ...before });
  const changes = names.map((name) => [name, [before[name] ?? 0, after[name] ?? 0]]);
  return names.length === 0 ? undefined : Object.fromEntries(changes);
}

/** Whether a run counted nothing. A server that stood still while disturbed has a rate of 0. */
export function isEmpty({ result }: RunRecord): boolean {
  return result.count === 0 && result.bands === undefined;
}

/** A run that could not be made, with the reason. */
export interface FailedRun {
  readonly workload: string;
  readonly target: string;
  readonly round: number;
  readonly reason: string;
}

export interface ReportedTarget {
  readonly name: string;
  /** What the others are held against. */
  readonly isReference: boolean;
  readonly version?: string;
  /** The value of `--backend`, if it is Kvorum. */
  readonly backend?: string | undefined;
  /** How it was started, one line for each number of members. */
  readonly commandLines?: readonly string[];
  readonly point?: SettingPosition | undefined;
}

/** A server as one point of a sweep over an engine's setting. */
export interface SettingPosition {
  /** The setting: "block", or "--cache-bytes". */
  readonly axis: string;
  /** As it was typed: "4KiB". */
  readonly value: string;
  /** Points of one curve share it: the server's name without the value. */
  readonly curve: string;
  /** Where two settings are swept, the curve's own position in the other list. */
  readonly outer?: SettingPosition;
}

export function isEtcd({ name }: Pick<ReportedTarget, "name">): boolean {
  return /^etcd\b/.test(name);
}

/** A row of the report: a workload in one setting. */
export interface ReportedWorkload {
  readonly name: string;
  readonly title: string;
  /** Heading under which a report shows it. */
  readonly family?: string;
  /** Set where it is one point of a curve. */
  readonly point?: CurvePosition;
}

/** Whether a row, or a curve, is the fill, in any setting. */
export function isFill(name: string): boolean {
  return /^fill\b/.test(name);
}

/** One point of a curve in a sweep. */
export interface CurvePosition {
  /** The flag on the x axis: "keys". */
  readonly axis: string;
  /** A text if its list has names or ranges. */
  readonly value: number | string;
  /** Points of one curve share it: "put". */
  readonly curve: string;
  /** Where two flags are swept, the curve's own position in the other list. */
  readonly outer?: CurvePosition;
}

/** The family of workloads in which every server gets the same load, so rates say nothing. */
export const STEADY = "At a steady rate";

export interface Comparison {
  /** Its entry in report/kinds.ts; "compare" unless given. */
  readonly kind?: string;
  /** The command line that made it. */
  readonly command?: string;
  /** The commit of the bench and of the servers that it starts; reports of 0.1.0 may have none. */
  readonly commit?: string | undefined;
  /** "NAME=value" of the variables that reached the servers and may have changed their settings. */
  readonly variables?: readonly string[] | undefined;
  readonly startedAt: string;
  readonly machine: Readonly<Record<string, string>>;
  readonly options: Readonly<Record<string, string | number>>;
  readonly targets: readonly ReportedTarget[];
  readonly workloads: readonly ReportedWorkload[];
  readonly runs: readonly RunRecord[];
  readonly failures: readonly FailedRun[];
  /** Set if it was compared with an earlier report. */
  readonly baseline?: Baseline | undefined;
}

/** What has changed since an earlier report. */
export interface Baseline extends Pick<Comparison, "commit" | "startedAt"> {
  /** The etcd by whose figures those of each round were divided, if any. */
  readonly yardstick: string | undefined;
  readonly failBelow: number | undefined;
  readonly changes: readonly Change[];
}

/** The figures of one row now, as multiples of the earlier ones; undefined if a side has none. */
export interface Change {
  readonly workload: string;
  readonly target: string;
  /** The rate, or the calls per CPU second where the load sets the rate. Above 1 is faster. */
  readonly speed: Ratio | undefined;
  readonly p99: Ratio | undefined;
  readonly cpu: Ratio | undefined;
}
