import { BenchError } from "../bench-error.ts";
import { STEADY } from "../compare/run-record.ts";
import type { Row } from "../compare/settings.ts";
import { awaitCommits } from "../load/await-commits.ts";
import { type LoadResult, timedResult } from "../load/load-result.ts";
import { formatList, formatNumber, formatWhole } from "../report/format.ts";
import type { Growth } from "../snapshot/growth.ts";
import { RESTART } from "../workloads/maintenance/maintenance.ts";
import { withClient } from "../workloads/rpc-client.ts";
import { ownServer, type Workload, type WorkloadContext } from "../workloads/workload.ts";
import type { ChangeLog } from "./change-log.ts";
import { compactionInterval } from "./compactor.ts";
import { IN_FLIGHT_MAX } from "./key-order.ts";
import { largestResource, listResource } from "./list-resource.ts";
import { Player } from "./player.ts";
import type { Traffic } from "./traffic.ts";
import { planWatches, type WatchPlan } from "./watch-plan.ts";

export interface ReplayOptions {
  readonly changeLog: ChangeLog;
  /** If given, the first writes get a row of their own, and lists and a restart follow the last. */
  readonly growth?: Growth | undefined;
  readonly traffic: Traffic;
  /** Where the traffic comes from, worded to follow "The numbers are". */
  readonly trafficSource: string;
  /** Whether the metrics are the user's own. The recording has only those of the KV service. */
  readonly isOwnTraffic: boolean;
  readonly seconds: number;
  /** The run at the fixed rate gets more than `seconds` until it has made these calls. */
  readonly steadyCallsMin: { readonly writes: number; readonly reads: number };
  readonly warmupSeconds: number;
  readonly ratePerSecond: number | undefined;
}

export interface ReplayPlan {
  /** They must follow one another on a server that has made no write since it was restored. */
  rows(rowOf: (workload: Workload) => Row): Row[];
  /** The options of the report. */
  readonly described: { readonly steadyRate: number } & Record<string, string | number>;
}

/** The pace of a cluster of some hundred nodes. Large values get less. */
const STEADY_MAX = { writes: 200, bytes: 10e6 };
const STEADY_SECONDS_MAX = 10;
/** This much of the warm-up is reported, as what a server does just after its start. */
const FIRST_SECONDS = 2;
/** What etcd does in a second on two cores, roughly. It turns seconds into equal work for all. */
const SECOND = { writes: 10_000, serialCalls: 2_000, bytes: 30e6, messages: 25_000 };

/** The runs of a replay: at full speed, at a fixed rate, and a check of the final values. */
export function planReplay(options: ReplayOptions): ReplayPlan {
  const { changeLog, growth, traffic, seconds } = options;
  const { steps, meanStepBytes } = changeLog;
  const watches = planWatches(changeLog, traffic);
  const perSecond = writesPerSecond(options, watches);
  const passes = Math.round((perSecond * seconds) / steps.length);
  const writes = passes > 0 ? passes * steps.length : Math.ceil(perSecond * seconds);
  // Without a write before it, the run's second compaction would have nothing to remove.
  const warmupWrites = Math.max(1, Math.ceil(perSecond * options.warmupSeconds));
  const firstWrites = growth ? Math.min(warmupWrites, Math.ceil(perSecond * FIRST_SECONDS)) : 0;
  const usualRate = Math.min(STEADY_MAX.writes, STEADY_MAX.bytes / meanStepBytes, perSecond / 3);
  const steadyRate = options.ratePerSecond ?? Math.ceil(usualRate);
  const steadySeconds = Math.max(seconds, secondsForCalls(options, steadyRate));
  const players = new Map<string, Player>();
  const playerOf = (context: WorkloadContext) => players.get(ownServer(context).dataDir)!;
  const setUp = async (context: WorkloadContext): Promise<void> => {
    const player = new Player(changeLog, traffic, watches);
    players.set(ownServer(context).dataDir, player);
    requireClean(await player.setUp(context));
  };
  const atFullSpeed = (count: number): Omit<Workload, "name" | "title"> => ({
    family: "At full speed",
    isWrite: true,
    run: (context) => playerOf(context).play(context, count),
    settle: (context) => playerOf(context).settle(context),
  });
  const first: Workload = {
    ...atFullSpeed(firstWrites),
    name: "replay-first",
    title: `the first ${formatWhole(firstWrites)} writes after the start, at full speed`,
    prepare: (context) => setUp(context).then(() => awaitCommits(context.load)),
  };
  const full: Workload = {
    ...atFullSpeed(writes),
    name: "replay",
    title: `${formatWhole(writes)} writes of the history at full speed, with compactions`,
    async prepare(context) {
      if (firstWrites === 0) await setUp(context);
      await warmUp(context, playerOf(context), { writes: warmupWrites - firstWrites, growth });
    },
  };
  const steady: Workload = {
    name: "replay-steady",
    title: `the history at ${formatNumber(steadyRate)} writes a second`,
    takesRate: true,
    run: (context) => playerOf(context).play(context, Math.ceil(steadyRate * steadySeconds)),
  };
  const check: Workload = {
    name: "replay-check",
    title: "every key that the replay wrote, read back and compared",
    family: "The final values",
    run: (context) => playerOf(context).check(context),
  };
  return {
    rows: (rowOf) => [
      ...(firstWrites > 0 ? [rowOf(first)] : []),
      rowOf(full),
      { ...rowOf(steady), family: STEADY, load: { ratePerSecond: steadyRate } },
      rowOf(check),
      ...(growth ? listAndRestart(growth, playerOf, seconds).map(rowOf) : []),
    ],
    described: {
      ...describeWrites(changeLog, writes),
      ...describeTraffic(options, watches),
      steadyRate,
      warmupWrites,
      writesAtFullSpeed: writes,
    },
  };
}

/**
 * Every server makes the same writes, since each pass leaves keys behind.
 * @throws BenchError "CHECK"
 */
async function warmUp(
  context: WorkloadContext,
  player: Player,
  { writes, growth }: { readonly writes: number; readonly growth: Growth | undefined },
): Promise<void> {
  if (writes > 0) requireClean(await player.play(context, writes));
  // The copies have the newest revisions. One more write makes them old, with its compaction.
  if (growth?.copies) requireClean(await player.play(context, 1));
  await player.settle(context);
  await awaitCommits(context.load);
}

function requireClean({ errors }: LoadResult): void {
  const texts = Object.keys(errors);
  if (texts.length > 0) throw new BenchError("CHECK", texts.join("; "));
}

/** How many of these writes etcd makes in a second, roughly. */
function writesPerSecond({ changeLog, traffic }: ReplayOptions, watches: WatchPlan): number {
  const { steps, meanStepBytes, parallelism } = changeLog;
  const changesPerWrite = steps.flat().length / steps.length;
  const { grants, renewals, revocations } = traffic.leaseCallsPerWrite;
  const callsPerWrite = traffic.readsPerWrite + grants + renewals + revocations;
  return Math.min(
    SECOND.writes / (1 + grants + revocations),
    (SECOND.serialCalls * parallelism) / (1 + traffic.readsPerWrite),
    SECOND.bytes / meanStepBytes,
    SECOND.messages / (callsPerWrite + changesPerWrite * (1 + watches.eventsPerChange)),
  );
}

/** They come last, so that they change no figure of the writes. */
function listAndRestart(
  growth: Growth,
  playerOf: (context: WorkloadContext) => Player,
  seconds: number,
): Workload[] {
  const [resource, family] = [largestResource(growth), "After the writes"];
  const list: Workload["run"] = (context) => {
    const listing = { resource, growth, store: playerOf(context).store };
    return withClient(context.load, (client) => listResource(client, listing, seconds / 2));
  };
  const restart: Workload["run"] = async (context) => {
    const { readyMs } = await ownServer(context).restart();
    await withClient(context.load, (client) => playerOf(context).checkCount(client));
    return timedResult([readyMs], { unit: "restarts", figures: { readyMs } });
  };
  return [
    { name: "replay-list", title: "the largest resource, listed in pages", family, run: list },
    { name: "replay-restart", title: RESTART.title, family, needsControl: true, run: restart },
  ];
}

/** Reads are waited for only if they come in time, since fewer would give no percentile anyway. */
function secondsForCalls({ steadyCallsMin, traffic }: ReplayOptions, rate: number): number {
  const forWrites = Math.min(STEADY_SECONDS_MAX, steadyCallsMin.writes / rate);
  const forReads = steadyCallsMin.reads / (rate * traffic.readsPerWrite);
  return forReads <= STEADY_SECONDS_MAX ? Math.max(forWrites, forReads) : forWrites;
}

function describeWrites(changeLog: ChangeLog, writes: number) {
  const interval = compactionInterval(changeLog);
  const { steps, revisions, parallelism, skippedDeletions } = changeLog;
  const replayed = new Set(steps.map(([change]) => change!.revision)).size;
  const part = replayed < revisions ? `${formatWhole(replayed)} of its ` : "its ";
  const skipped = `, without ${formatWhole(skippedDeletions)} deletions of keys that it no longer has`;
  return {
    history:
      `${part}${formatWhole(revisions)} revisions${skippedDeletions > 0 ? skipped : ""}. Writes ` +
      `of one key keep their order, which allows about ${formatNumber(Math.round(parallelism))} ` +
      `at a time; the bench sends up to ${IN_FLIGHT_MAX}`,
    compactions:
      `one for every ${formatWhole(interval)} writes at full speed, ` +
      `${Math.ceil(writes / interval)} in all, and none at the fixed rate`,
  };
}

/** The events of the replay may differ by this fraction from those of the metrics without a remark. */
const EVENTS_TOLERANCE = 0.05;
/** How many of the methods that are not replayed the report names. */
const LEFT_OUT_MAX = 3;

function describeTraffic(options: ReplayOptions, { ranges, eventsPerChange }: WatchPlan) {
  const { traffic, trafficSource, isOwnTraffic } = options;
  const { grants, renewals, revocations } = traffic.leaseCallsPerWrite;
  const leases =
    `, ${grants.toFixed(2)} lease grants, ${renewals.toFixed(2)} renewals and ` +
    `${revocations.toFixed(2)} revocations`;
  const isAsCounted =
    Math.abs(eventsPerChange - traffic.eventsPerChange) <=
      EVENTS_TOLERANCE * traffic.eventsPerChange && ranges.length === traffic.watchers;
  const counted =
    `. The metrics have ${traffic.watchers} watchers and ${traffic.eventsPerChange.toFixed(2)} ` +
    "events a change, which the replay can't match";
  const percent = (fraction: number): string => `${(100 * fraction).toFixed(1)} %`;
  const leftOut = traffic.leftOut.map(([method, fraction]) => `${method} (${percent(fraction)})`);
  const covered = traffic.leftOut.reduce((rest, [, fraction]) => rest - fraction, 1);
  const rarer = leftOut.length > LEFT_OUT_MAX ? ["rarer calls"] : [];
  const named = formatList([...leftOut.slice(0, LEFT_OUT_MAX), ...rarer]);
  return {
    traffic:
      `${traffic.readsPerWrite.toFixed(2)} reads${grants + renewals > 0 ? leases : ""} for each ` +
      `write, and ${ranges.length} watchers with ${eventsPerChange.toFixed(2)} events for each ` +
      `change${isAsCounted ? "" : counted}. The numbers are ${trafficSource}`,
    ...(isOwnTraffic && {
      coverage:
        `${percent(covered)} of the requests that your metrics count` +
        (named === "" ? "" : `. It leaves out ${named}`),
    }),
  };
}
