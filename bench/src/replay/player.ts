import { nodeClock } from "@kvorum/base/node";
import { BenchError } from "../bench-error.ts";
import { connectAll } from "../load/connect-all.ts";
import { p99Of } from "../load/latency-histogram.ts";
import { type LoadResult, resultOf } from "../load/load-result.ts";
import { scanEvent } from "../load/scan-records.ts";
import { readMetrics } from "../load/server-metrics.ts";
import { SLICE_MS, Tally } from "../load/tally.ts";
import { RpcClient } from "../workloads/rpc-client.ts";
import { awaitEvents, openWatch } from "../workloads/watch/watching.ts";
import type { WorkloadContext } from "../workloads/workload.ts";
import { bytesOf, type ChangeLog } from "./change-log.ts";
import { Compactor, compactionInterval } from "./compactor.ts";
import { ExpectedStore, type Key, matches, type State } from "./expected-store.ts";
import { runInKeyOrder, type Task } from "./key-order.ts";
import { LEASE_TTL_SECONDS, LeaseLoad } from "./lease-load.ts";
import type { Traffic } from "./traffic.ts";
import { transact } from "./transact.ts";
import type { Range, WatchPlan } from "./watch-plan.ts";

/** Rounded up, so that all members get as many. */
const CONNECTIONS_MIN = 4;
const ALL_KEYS = { key: Buffer.of(0), rangeEnd: Buffer.of(0), countOnly: true };

/** What one run has counted so far. */
interface Run {
  readonly clients: readonly RpcClient[];
  /** It has the errors of all kinds of calls. */
  readonly tally: Tally;
  readonly reads: Tally;
  putBytes: number;
  missingEvents: number;
  /** When the last response or event arrived. */
  lastMs: number;
}

/**
 * Plays a change log to one restored server, pass after pass. Each run goes on where the last
 * ended.
 */
export class Player {
  readonly store: ExpectedStore;
  readonly #changeLog: ChangeLog;
  readonly #readsPerWrite: number;
  readonly #watched: readonly Range[];
  readonly #leases: LeaseLoad;
  #restoredKeys = 0;
  /** The servers' count of events before the replay. */
  #eventsBefore = 0;
  /** Since then: the events that arrived, and the changes that were made. */
  #events = 0;
  #changes = 0;
  #position = 0;
  #revision = 0;
  #compactor!: Compactor;

  constructor(changeLog: ChangeLog, traffic: Traffic, watches: WatchPlan) {
    this.#changeLog = changeLog;
    this.#readsPerWrite = traffic.readsPerWrite;
    this.#watched = watches.ranges;
    this.#leases = new LeaseLoad(traffic.leaseCallsPerWrite);
    this.store = new ExpectedStore(changeLog, watches.watchersByName);
  }

  /** Grants the change log's leases anew, and compacts the revisions that are not replayed. */
  setUp(context: WorkloadContext): Promise<LoadResult> {
    const leases = new Set(this.#changeLog.steps.flat().map(({ lease }) => lease));
    leases.delete(0n);
    return this.#each(
      context,
      [...leases],
      async (client, lease) => {
        this.store.leases.set(lease, await client.grantLease(LEASE_TTL_SECONDS));
      },
      async (client) => {
        const { renewed } = this.#leases;
        for (const lease of this.store.leases.values()) renewed.push(lease);
        if (renewed.length === 0) renewed.push(await client.grantLease(LEASE_TTL_SECONDS));
        this.#eventsBefore = await countedEvents(context);
        const { revision, count } = await client.range(ALL_KEYS);
        [this.#restoredKeys, this.#revision] = [count, revision];
        const firstReplayed = this.#changeLog.steps[0]![0]!.revision;
        this.#compactor = new Compactor(Math.min(this.#revision, firstReplayed - 1));
        await this.settle(context);
      },
    );
  }

  /** Makes `writes` transactions at the load's rate, or at full speed and with compactions. */
  play(context: WorkloadContext, writes: number): Promise<LoadResult> {
    const { ratePerSecond } = context.load;
    const turnWrites = compactionInterval(this.#changeLog);
    return withRun(context, async (run) => {
      const { tally, reads } = run;
      await this.#watch(run);
      context.onConnected?.();
      let startMs = nodeClock.nowMs();
      for (const one of [tally, reads]) one.measure(startMs, Number.POSITIVE_INFINITY);
      for (let left = writes; ;) {
        const count = ratePerSecond === undefined ? Math.min(left, turnWrites) : left;
        const compaction = ratePerSecond === undefined && this.#compact(run);
        if (ratePerSecond === undefined) await this.#inPasses(run, count);
        else await this.#send(run, { writes: count, ratePerSecond });
        await Promise.all([compaction, awaitEvents(tally, () => run.missingEvents)]);
        left -= count;
        if (left === 0 || tally.errorCount > 0) break;
        // The time until the last event was noticed is the bench's, not the server's.
        const pausedMs = nodeClock.nowMs() - run.lastMs + ((await context.yieldTurn?.()) ?? 0);
        startMs += pausedMs;
        tally.skip(pausedMs);
      }
      const time = { seconds: (run.lastMs - startMs) / 1000, untilMs: run.lastMs };
      const figures = { ...(reads.total > 0 && { readP99Us: p99Of(reads.latencies.summary()) }) };
      return { ...resultOf(tally, { ...time, unit: "writes", figures }), putBytes: run.putBytes };
    });
  }

  /** Waits until the compactions so far have ended. */
  settle(context: WorkloadContext): Promise<void> {
    return this.#compactor.settle(context);
  }

  /**
   * Reads every key that was written or deleted, counts all keys of the store, and compares the
   * events that arrived with the server's own count.
   */
  async check(context: WorkloadContext): Promise<LoadResult> {
    const keys = [...this.store.keys.values()];
    const events = (await countedEvents(context)) - this.#eventsBefore;
    const result = await this.#each(
      context,
      keys,
      (client, key) => read(client, key, key.last),
      async (client) => {
        await this.checkCount(client);
        if (Number.isNaN(events) || events === this.#events) return;
        throw wrong(`the server counts ${events} events, but ${this.#events} arrived`);
      },
    );
    return { ...result, figures: { eventsPerChange: events / this.#changes } };
  }

  /** Counts all keys of the store. @throws BenchError "CHECK" */
  async checkCount(client: RpcClient): Promise<void> {
    const { count } = await client.range(ALL_KEYS);
    const expected = this.#restoredKeys + this.store.addedKeys;
    if (count !== expected) throw wrong(`the store holds ${count} keys, not ${expected}`);
  }

  /** Makes a timed call for each item, and then an untimed one. */
  #each<Item>(
    context: WorkloadContext,
    items: readonly Item[],
    call: (client: RpcClient, item: Item) => Promise<void>,
    last: (client: RpcClient) => Promise<void>,
  ): Promise<LoadResult> {
    return withRun(context, async (run) => {
      const { clients, tally } = run;
      const startMs = nodeClock.nowMs();
      tally.measure(startMs, Number.POSITIVE_INFINITY);
      let i = 0;
      const next = (): Task => {
        const [client, item] = [clients[i % clients.length]!, items[i++]!];
        return { keys: [], run: () => attempt(run, () => call(client, item), { tally }) };
      };
      await runInKeyOrder(next, { count: items.length });
      const untilMs = nodeClock.nowMs();
      await attempt(run, () => last(clients[0]!));
      return resultOf(tally, { seconds: (untilMs - startMs) / 1000, untilMs, unit: "keys" });
    });
  }

  /** Passes don't overlap at full speed, or their copies of a hot key would run side by side. */
  async #inPasses(run: Run, writes: number): Promise<void> {
    const { length } = this.#changeLog.steps;
    for (const end = this.#position + writes; this.#position < end;) {
      const count = Math.min(end - this.#position, length - (this.#position % length));
      await this.#send(run, { writes: count });
    }
  }

  /** Sends the next writes, each after its share of the lease calls. */
  #send(run: Run, { writes, ratePerSecond }: { writes: number; ratePerSecond?: number }) {
    const [leases, position] = [this.#leases, this.#position];
    const count = writes + leases.callsUpTo(position + writes) - leases.callsUpTo(position);
    let turn = 0;
    const next = (dueMs: number | undefined): Task => {
      const call = leases.next(this.#position + 1);
      if (call === undefined) return this.#nextStep(run, dueMs);
      const client = run.clients[turn++ % run.clients.length]!;
      return { keys: call.keys, run: () => attempt(run, () => call.run(client)) };
    };
    const callsPerSecond = ratePerSecond && (ratePerSecond * count) / writes;
    return runInKeyOrder(next, { count, ratePerSecond: callsPerSecond });
  }

  async #watch(run: Run): Promise<void> {
    this.store.forgetPast();
    const opened = this.#watched.map(({ start, end }, i) => {
      const seen = new Map<Key, State>();
      return openWatch(run.clients[i % run.clients.length]!.connection, {
        key: Buffer.from(start, "latin1"),
        rangeEnd: Buffer.from(end, "latin1"),
        // A follower may not have applied the last writes yet.
        startRevision: this.#revision + 1,
        watchers: 1,
        prevKv: true,
        sharesRevisions: true,
        onEvent: ({ bytes, start, end }) => {
          const fault = this.store.eventFault(scanEvent(bytes, start, end), seen);
          if (fault !== undefined) run.tally.error(fault);
        },
        onEvents: (count, { arrivedMs }) => {
          run.missingEvents -= count;
          this.#events += count;
          run.lastMs = Math.max(run.lastMs, arrivedMs);
        },
        onFault: (fault) => run.tally.error(withoutDetails(fault)),
      });
    });
    await Promise.all(opened);
  }

  #compact(run: Run): Promise<void> {
    return attempt(run, () => this.#compactor.compact(run.clients[0]!, this.#revision));
  }

  /** The next transaction, behind its share of the reads, which go to the key that it guards. */
  #nextStep(run: Run, dueMs: number | undefined): Task {
    const { steps } = this.#changeLog;
    const position = this.#position++;
    const step = steps[position % steps.length]!;
    const pass = Math.floor(position / steps.length);
    const writes = step.map((change) => this.store.plan(change, pass));
    const client = run.clients[position % run.clients.length]!;
    const readsUpTo = (end: number): number => Math.floor(end * this.#readsPerWrite);
    const reads = readsUpTo(position + 1) - readsUpTo(position);
    const { key, before } = writes[0]!;
    const write = async (): Promise<void> => {
      const revision = await transact(client.connection, writes);
      run.tally.revision(revision);
      this.#revision = Math.max(this.#revision, revision);
      run.putBytes += bytesOf(step);
      this.#changes += step.length;
      for (const { key } of writes) run.missingEvents += key.watchers;
    };
    return {
      keys: writes.map(({ key }) => key),
      async run() {
        // At a fixed rate, the time for which the step has waited counts for each of its calls.
        const lateMs = dueMs === undefined ? 0 : nodeClock.nowMs() - dueMs;
        for (let i = 0; i < reads; i++) {
          await attempt(run, () => read(client, key, before), { tally: run.reads, lateMs });
        }
        await attempt(run, write, { tally: run.tally, lateMs });
      },
    };
  }
}

async function withRun<T>({ load }: WorkloadContext, work: (run: Run) => Promise<T>): Promise<T> {
  const members = load.endpoints.length;
  const connections = await connectAll(load, members * Math.ceil(CONNECTIONS_MIN / members));
  const clients = connections.map((connection) => new RpcClient(connection));
  const [tally, reads] = [new Tally(SLICE_MS), new Tally(Number.POSITIVE_INFINITY)];
  const run = { clients, tally, reads, putBytes: 0, missingEvents: 0, lastMs: nodeClock.nowMs() };
  return work(run).finally(() => {
    for (const connection of connections) connection.close();
  });
}

/** How many events the members say that they have sent; NaN if one doesn't say. */
async function countedEvents({ load }: WorkloadContext): Promise<number> {
  const members = await Promise.all(
    load.endpoints.map((address) => readMetrics(address, load.tls)),
  );
  return members.reduce(
    (sum, metrics) => sum + (metrics("etcd_debugging_mvcc_events_total") ?? NaN),
    0,
  );
}

/** Makes a call, and counts its error, or in `tally` its latency. */
async function attempt(
  run: Run,
  call: () => Promise<void>,
  { tally, lateMs = 0 }: { tally?: Tally; lateMs?: number } = {},
): Promise<void> {
  const dueMs = nodeClock.nowMs() - lateMs;
  try {
    await call();
    tally?.success(dueMs, nodeClock.nowMs());
  } catch (error) {
    if (!(error instanceof BenchError)) throw error;
    run.tally.error(withoutDetails(error.message));
  }
  run.lastMs = nodeClock.nowMs();
}

/** Only etcd's fixed texts are kept of a status, since an engine's own could quote a key. */
function withoutDetails(fault: string): string {
  return fault.replace(/(status \d+): (?!etcdserver: [\w :,;]+$).*/s, "$1");
}

function wrong(message: string): BenchError {
  return new BenchError("CHECK", message);
}

async function read(client: RpcClient, key: Key, state: State): Promise<void> {
  const { kvs } = await client.range({ key: key.bytes });
  if (kvs.length > 1 || !matches(kvs[0], key, state)) {
    throw wrong("a read differs from the last write of its key");
  }
}
