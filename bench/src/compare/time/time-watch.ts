import type { LoadOptions } from "../../load/load-options.ts";
import type { LoadResult } from "../../load/load-result.ts";
import { type MemberMetrics, readMetrics } from "../../load/server-metrics.ts";
import type { Workload } from "../../workloads/workload.ts";
import { counterChanges, type RunRecord } from "../run-record.ts";
import { threadTime, timeBetween } from "../usage/process-usage.ts";
import { Sampler } from "../usage/sampler.ts";
import { TurnMeter } from "../usage/turn-meter.ts";
import { limitingMember, limitOf } from "./limit.ts";
import { storePoints, storeReading } from "./store-points.ts";
import { growth, type TimeSpent, threadShares, timeInMetrics } from "./time-spent.ts";

/** A member that a run's calls wait for: one that gets them, or the leader. */
export interface WatchedMember {
  readonly endpoint: string;
  /** The process, if the bench has started it and its main thread is an event loop. */
  readonly pid?: number | undefined;
}

interface WatchOptions {
  /** Without any, the run is not explained. */
  readonly members: readonly WatchedMember[];
  readonly workload: Workload;
  readonly load: LoadOptions;
}

/** Serving its metrics takes a member milliseconds, so shorter runs are left undisturbed. */
const SAMPLED_SECONDS_MIN = 5;
const INTERVAL_MS_MIN = 1000;
const SAMPLES_PER_RUN = 300;

/** Follows one run, to tell where its time went and how the store fared. */
export class TimeWatch {
  /** It starts after the first reading of the metrics, which is not the run's. */
  readonly meter = new TurnMeter();
  readonly #options: WatchOptions;
  readonly #before: readonly MemberMetrics[];
  readonly #sampler: Sampler<ReturnType<typeof storeReading>> | undefined;
  #start;
  #end;

  static async start(options: WatchOptions): Promise<TimeWatch> {
    return new TimeWatch(options, await metricsOf(options));
  }

  private constructor(options: WatchOptions, before: readonly MemberMetrics[]) {
    const { members, load } = options;
    this.#options = options;
    this.#before = before;
    this.#start = this.#readThreads();
    this.#end = this.#start;
    if (members.length === 0 || load.seconds < SAMPLED_SECONDS_MIN) return;
    const poll = async () => storeReading(await readMetrics(members[0]!.endpoint, load.tls));
    const intervalMs = Math.max(INTERVAL_MS_MIN, (1000 * load.seconds) / SAMPLES_PER_RUN);
    const first = storeReading(before[0]!);
    this.#sampler = new Sampler(poll, { intervalMs, meter: this.meter, first });
  }

  /** Leaves the time for connecting out. */
  loadBegins(): void {
    this.#start = this.#readThreads();
  }

  /** The last response has come; the engine may still have to commit. */
  loadEnds(): void {
    this.#end = this.#readThreads();
  }

  stop(): void {
    this.#sampler?.stop();
  }

  /** Reads the metrics again. The members must still be the same processes. */
  async explain(result: LoadResult): Promise<Partial<RunRecord>> {
    if (this.#before.length === 0) return {};
    const { workload, load } = this.#options;
    const [start, end, meter] = [this.#start, this.#end, this.meter];
    const seconds = (end.own.elapsedMs - start.own.elapsedMs) / 1000;
    const common = {
      seconds,
      wholeSeconds: (meter.read().elapsedMs - start.own.elapsedMs) / 1000,
      pausesSeconds: meter.pausesMs.map((ms) => ms / 1000),
      callSeconds: (result.latency.meanUs * result.total) / 1e6,
    };
    const all = await metricsOf(this.#options);
    const spans = all.map((after, i) => ({ ...common, before: this.#before[i]!, after }));
    const isPaced = workload.takesRate && load.ratePerSecond !== undefined;
    const { commitWaitMs } = result.figures;
    const members = spans.map((span, i): TimeSpent => {
      const role = span.after("etcd_server_is_leader") === 1 ? "leader" : "follower";
      const hasLag = span.after("kvorum_engine_committed_revision") !== undefined;
      return {
        ...timeInMetrics(span),
        member: spans.length > 1 ? role : undefined,
        ...(isPaced && { pacedP50Us: result.latency.p50Us, pacedP99Us: result.latency.p99Us }),
        eventLoop:
          start.loops[i] && threadShares(timeBetween(start.loops[i], end.loops[i]!), seconds),
        lagSeconds: hasLag && commitWaitMs !== undefined ? commitWaitMs / 1000 : undefined,
        generator: threadShares(result.busiestProcess ?? timeBetween(start.own, end.own), seconds),
      };
    });
    const timeSpent = limitingMember(members);
    const warmupMs = result.total > result.count ? 1000 * load.warmupSeconds : 0;
    return {
      ...limitOf(timeSpent),
      timeSpent,
      putBytes: growth(spans[0]!, "etcd_debugging_mvcc_total_put_size_in_bytes") || undefined,
      counters: counterChanges(this.#before[0]!.engineCounters, all[0]!.engineCounters),
      engineReadBytes: workload.isUncached
        ? load.keyCount * (load.keyBytes + load.valueBytes)
        : undefined,
      store: this.#sampler && storePoints(this.#sampler.stop(), warmupMs),
    };
  }

  #readThreads() {
    const { members } = this.#options;
    const loops = members.map(({ pid }) => (pid === undefined ? undefined : threadTime(pid)));
    return { own: this.meter.read(), loops };
  }
}

function metricsOf({ members, load }: WatchOptions): Promise<MemberMetrics[]> {
  return Promise.all(members.map(({ endpoint }) => readMetrics(endpoint, load.tls)));
}
