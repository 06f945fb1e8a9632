import type { ThreadShares, TimeSpent } from "./time-spent.ts";

/** What limited a run. */
export interface Limit {
  /** "none" if the figures show no single cause. */
  readonly limitedBy: "engine" | "wal" | "event-loop" | "generator" | "none";
  /** A word or two on how, such as "gets" or "starved". */
  readonly limitDetail?: string;
}

/** A shorter load is mostly its start and its end. */
const SECONDS_MIN = 0.25;
/** A thread that runs or waits for a core for this share of the time can do little more. */
const SATURATED = 0.8;
/** A cause that takes this share by itself outweighs all others together. */
const MOST = 0.5;
/** From this share on, throttling or the engine's lag is more than one late commit. */
const BACKLOG = 0.2;
/** With a lower median latency, a load at a fixed rate has built up no queue. */
const KEPT_UP_US = 100_000;
/** With a higher p99 it has done so now and then, and the shares of the whole run don't say why. */
const STALL_US = 1_000_000;
/** The timers of an event loop with time to spare are about 1 ms late. */
const LATE_MS = 5;

/**
 * Names the cause that the figures show. The engine comes first, since its gets keep the event loop
 * busy, and since a sustained rate can't exceed that of its commits.
 */
export function limitOf(time: TimeSpent): Limit {
  const { seconds, lagSeconds = 0, getShare = 0, throttledShare = 0, pacedP50Us } = time;
  if (seconds < SECONDS_MIN) return { limitedBy: "none", limitDetail: "too short" };
  // The lag includes one request for the metrics, which a starved member is slow to serve.
  const lagShare = Math.min(lagSeconds / (seconds + lagSeconds), time.commits?.share ?? 1);
  const isCommitting = (time.commits?.share ?? 0) >= SATURATED;
  // Slow watchers throttle writes too, but they leave the engine idle.
  if (lagShare >= MOST || (throttledShare >= BACKLOG && isCommitting)) return SLOW_COMMITS;
  // Syncs and turns of the event loop take larger batches as the rate grows. So they can fill the
  // time at a rate that is far from the highest.
  if (pacedP50Us !== undefined && pacedP50Us < KEPT_UP_US) {
    const limitDetail = (time.pacedP99Us ?? 0) < STALL_US ? "kept up" : "stalls";
    return lagShare >= BACKLOG ? SLOW_COMMITS : { limitedBy: "none", limitDetail };
  }
  // A get is also timed while its thread waits for a core.
  const ownGetShare = getShare - (time.eventLoop?.starved ?? 0);
  const isLoopStarved = ownGetShare < MOST && serverShare(time) >= SATURATED;
  if (getShare >= MOST && !isLoopStarved) return { limitedBy: "engine", limitDetail: "gets" };
  // A slow disk delays the last commit as well.
  if (waitsForWal(time)) return { limitedBy: "wal" };
  // etcd has no backlog, since its commits block its writes.
  const isEtcd = time.throttledShare === undefined;
  if (lagShare >= BACKLOG || (isEtcd && isCommitting)) return SLOW_COMMITS;
  const thread = saturatedThread(time);
  if (thread !== undefined) return thread;
  const waitsForDisk = (time.getQueueShare ?? 0) >= MOST && serverShare(time) < MOST;
  return waitsForDisk ? { limitedBy: "engine", limitDetail: "prefetches" } : { limitedBy: "none" };
}

const SLOW_COMMITS: Limit = { limitedBy: "engine", limitDetail: "commits" };

/** A sync is timed with its wait for the event loop, so only the time beyond the loop's counts. */
function waitsForWal(time: TimeSpent): boolean {
  const { walSyncs, getShare = 0, eventLoopDelayMs = 0 } = time;
  if (walSyncs === undefined) return false;
  // A loop that blocks uses no CPU time, but its timers are late.
  const isLoopLate = eventLoopDelayMs >= Math.max(LATE_MS, walSyncs.meanMs / 4);
  return !isLoopLate && walSyncs.share - Math.max(serverShare(time), getShare) >= MOST;
}

/** The event loop or the generator, whichever had less time to spare. */
function saturatedThread(time: TimeSpent): Limit | undefined {
  const { eventLoop, generator, cores = 0, eventLoopDelayMs = 0 } = time;
  const [server, client] = [serverShare(time), generator ? demandOf(generator) : 0];
  if (eventLoop && server >= Math.max(SATURATED, client)) return named("event-loop", eventLoop);
  // A generator that only waits for the cores that the server uses is not the limit.
  if (generator && client >= SATURATED && (client > server || generator.running >= SATURATED)) {
    return named("generator", generator);
  }
  const isLate = eventLoop === undefined && cores >= SATURATED && eventLoopDelayMs >= LATE_MS;
  return isLate ? { limitedBy: "event-loop", limitDetail: "late" } : undefined;
}

/** The event loop's share, or else an upper bound of its CPU time. */
function serverShare({ eventLoop, cores = 1 }: TimeSpent): number {
  return eventLoop ? demandOf(eventLoop) : Math.min(1, cores);
}

function demandOf({ running, starved }: ThreadShares): number {
  return running + starved;
}

function named(limitedBy: Limit["limitedBy"], { running, starved }: ThreadShares): Limit {
  return { limitedBy, limitDetail: starved > running ? "starved" : "busy" };
}

/** The member that explains a cluster's run best: one that was the limit, or else the first. */
export function limitingMember(members: readonly TimeSpent[]): TimeSpent {
  const isLimit = (time: TimeSpent) => !["none", "generator"].includes(limitOf(time).limitedBy);
  return members.find(isLimit) ?? members[0]!;
}
