import { BenchError } from "../bench-error.ts";
import type { LoadOptions } from "../load/load-options.ts";
import type { LoadResult } from "../load/load-result.ts";
import type { YieldTurn } from "../load/sliced-load.ts";
import { runMetered } from "../workloads/generators/run-metered.ts";
import type { Dataset } from "../workloads/kv/dataset.ts";
import type { Workload } from "../workloads/workload.ts";
import type { RunRecord } from "./run-record.ts";
import { findLeader, type Host, type Leadership, statusOf } from "./servers/host.ts";
import { controlOf } from "./servers/server-control.ts";
import type { ServerProcess } from "./servers/server-process.ts";
import { TimeWatch, type WatchedMember } from "./time/time-watch.ts";
import {
  anonymousBytes,
  directoryBytes,
  processUsage,
  sumUsage,
  usedBetween,
} from "./usage/process-usage.ts";
import { Sampler } from "./usage/sampler.ts";
import { USAGE_INTERVAL_MS, usagePoints } from "./usage/usage-points.ts";

/** Which member of a cluster the load goes to; "all" is a client that goes round them. */
export type Side = "leader" | "follower" | "all";

export interface RunOptions {
  readonly workload: Workload;
  /** In the report. */
  readonly name: string;
  readonly side: Side;
  /** Counts from 0. */
  readonly round: number;
  /** The endpoints are filled in. */
  readonly load: Omit<LoadOptions, "endpoints">;
  /** The user's keys and values, in place of generated ones. */
  readonly data?: Dataset | undefined;
  /** Set where servers take turns. */
  readonly yieldTurn?: YieldTurn | undefined;
}

/** Runs a workload against a host, and says what it cost all members. @throws BenchError */
export async function measureRun(host: Host, options: RunOptions): Promise<RunRecord> {
  const { workload, side, data, yieldTurn } = options;
  const isCluster = host.members.length > 1;
  const leadership = isCluster ? await findLeader(host) : undefined;
  const servers = side === "all" ? host.members : [pickServer(host, leadership, side)];
  const tls = host.options.identity?.client;
  const load = { ...options.load, tls, endpoints: servers.map(({ endpoint }) => endpoint) };
  const server = controlOf(host);
  await workload.prepare?.({ load, server, data });
  const diskBefore = await diskUsageOf(host);
  const awaited = leadership ? [...servers, leadership.leader] : servers;
  const time = await TimeWatch.start({ members: watched(host, workload, awaited), workload, load });
  const { meter } = time;
  const usages = () => host.members.map(({ pid }) => processUsage(pid));
  const atStart = usages();
  let before = atStart;
  const onConnected = (): void => {
    before = usages();
    time.loadBegins();
  };
  const pids = host.members.map(({ pid }) => pid);
  host.options.memory?.takePeak();
  const sampling = { intervalMs: USAGE_INTERVAL_MS, meter, first: sumUsage(atStart) };
  const sampler = new Sampler(() => sumUsage(usages()), sampling);
  const pause = yieldTurn && (() => meter.pause(yieldTurn));
  const context = { load, server, data, onConnected, yieldTurn: pause };
  const result = await runMetered(workload, context, () => time.loadEnds()).finally(() => {
    sampler.stop();
    time.stop();
  });
  const { generatorSeconds } = meter.read();
  const after = usages();
  const leads = leadership === undefined ? -1 : host.members.indexOf(leadership.leader);
  const userBytes = result.putBytes ?? result.writes * (load.keyBytes + load.valueBytes);
  // A restarted server is another process, whose figures begin at zero.
  const isSame = host.members.every(({ pid }, i) => pid === pids[i]);
  const cost = isSame ? usedBetween(sumUsage(before), sumUsage(after)) : undefined;
  const leader = leads < 0 || !isSame ? undefined : usedBetween(before[leads]!, after[leads]!);
  const total = sumUsage(after);
  const generatorCpuSeconds = generatorSeconds + (result.processesCpuSeconds ?? 0);
  const { cpuSeconds = Number.NaN } = usedBetween(sumUsage(atStart), total);
  // The servers that a workload starts would count as other processes.
  const otherCores =
    isSame && !workload.needsControl
      ? meter.otherCores(cpuSeconds + generatorCpuSeconds)
      : undefined;
  const anonymous = anonymousMemoryOf(host);
  const usage = usagePoints(sampler.stop(total));
  return {
    ...(await time.explain(result)),
    workload: options.name,
    target: host.target.name,
    round: options.round,
    result:
      leadership === undefined || !isSame ? result : await withElections(host, leadership, result),
    cpuSeconds: result.startedCpuSeconds ?? cost?.cpuSeconds,
    usage,
    rssBytes: total.rssBytes,
    rssPeakBytes: total.rssPeakBytes,
    ...anonymous,
    ...(leader && { leaderCpuSeconds: leader.cpuSeconds, leaderRssBytes: after[leads]!.rssBytes }),
    generatorCpuSeconds,
    otherCores,
    writeAmplification:
      cost?.writtenBytes === undefined || userBytes === 0
        ? undefined
        : cost.writtenBytes / userBytes,
    ...(await diskUsageSince(host, diskBefore.inUseBytes)),
  };
}

function anonymousMemoryOf({ members, options: { memory } }: Host) {
  const each = members.map(({ pid }) => anonymousBytes(pid) ?? Number.NaN);
  return memory && { anonymousBytes: Math.max(...each), anonymousPeakBytes: memory.takePeak() };
}

function watched({ target }: Host, workload: Workload, servers: ServerProcess[]): WatchedMember[] {
  // Such a workload restarts the members, or measures another process.
  if (workload.needsControl) return [];
  // etcd has no event loop, so its main thread tells nothing.
  const hasLoop = target.backend !== undefined;
  return [...new Set(servers)].map(({ endpoint, pid }) => ({ endpoint, ...(hasLoop && { pid }) }));
}

async function diskUsageSince(host: Host, inUseBytesBefore: number) {
  const { inUseBytes, ...disk } = await diskUsageOf(host);
  const storeGrowthBytes = (inUseBytes - inUseBytesBefore) / host.members.length;
  return { ...disk, ...(Number.isFinite(storeGrowthBytes) && { storeGrowthBytes }) };
}

/**
 * An engine may keep its data outside its directory, on a database server for one. So a store
 * counts as at least the size that the engine's `stat()` reports.
 *
 * `inUseBytes` is what the members report, or NaN. The files can't tell what a put adds: it may go
 * into free pages, and an engine's own log grows and shrinks by megabytes.
 */
async function diskUsageOf({ target, members, options }: Host) {
  let [diskBytes, storeBytes, inUseBytes] = [0, 0, 0];
  for (const member of members) {
    const status = target.isPersistent ? await statusOf(member, options.identity) : undefined;
    const filesBytes = directoryBytes(member.dataDir, LOG_DIRECTORY);
    const reportedBytes = target.backend === undefined ? 0 : (status?.dbSize ?? 0);
    const elsewhereBytes = Math.max(0, reportedBytes - filesBytes);
    diskBytes += directoryBytes(member.dataDir) + elsewhereBytes;
    storeBytes += filesBytes + elsewhereBytes;
    inUseBytes += status?.dbSizeInUse ?? Number.NaN;
  }
  return { diskBytes, storeBytes, inUseBytes };
}

/** The WAL's directory in both servers; it does not count as part of the store. */
const LOG_DIRECTORY = "wal";

function pickServer(host: Host, leadership: Leadership | undefined, side: Side): ServerProcess {
  if (leadership === undefined) return host.members[0]!;
  const server = side === "leader" ? leadership.leader : leadership.followers[0];
  if (server === undefined) throw new BenchError("SERVER", `${host.target.name} has no follower`);
  return server;
}

/**
 * Adds an error if an election took place during the run: such a run measures neither a leader nor
 * a follower.
 */
async function withElections(
  host: Host,
  before: Leadership,
  result: LoadResult,
): Promise<LoadResult> {
  const { leader, term } = await findLeader(host);
  if (leader === before.leader && term === before.term) return result;
  const elections = Math.max(1, term - before.term);
  return {
    ...result,
    errors: { ...result.errors, "the cluster elected a leader during the run": elections },
  };
}
