import { nodeClock } from "@kvorum/base/node";
import { BenchError } from "../../bench-error.ts";
import { awaitCommits } from "../../load/await-commits.ts";
import { KeySpace } from "../../load/key-space.ts";
import type { LoadOptions } from "../../load/load-options.ts";
import { type LoadResult, sumOfErrors } from "../../load/load-result.ts";
import type { Operation } from "../../load/operation.ts";
import { readMetrics } from "../../load/server-metrics.ts";
import { createSource, runCount, runLoad, runWhile, type Source } from "../../load/session.ts";
import { runSliced } from "../../load/sliced-load.ts";
import { ALONE, portionOf } from "../generators/portion.ts";
import type { Team, Workload, WorkloadContext } from "../workload.ts";
import { datasetOf, PAGE_KEYS } from "./dataset.ts";
import { putOperation } from "./put-operation.ts";
import { rangeOperation, rangeStreamOperation } from "./range-operation.ts";
import { txnPutOperation } from "./txn-operation.ts";

/** Puts every key of the key space once, in order. @throws BenchError */
export function fill(load: LoadOptions): Promise<LoadResult> {
  const source = createSource(load);
  const { keyBytes, keyCount } = load;
  const keys = new KeySpace({ count: keyCount, keyBytes, isSequential: true });
  return runCount(load, putOperation({ ...source, keys }), keyCount);
}

/** The same as a row of a report, for what a filled store occupies. */
export const FILL: Workload = {
  name: "fill",
  title: "fill: every key put once, in order",
  family: "Keys and transactions",
  isWrite: true,
  // Loads the code of the server's metrics handler, whose CPU time is not the fill's.
  prepare: ({ load }) => awaitCommits(load),
  run: ({ load }) => fill(load),
};

const PRIMING = { puts: 20_000, bytes: 8e6 };

/** A short fill for a new process, which starts its engine's threads and compiles its write path. */
export async function prime({ load, data }: WorkloadContext): Promise<void> {
  const byBytes = Math.ceil(PRIMING.bytes / (load.keyBytes + load.valueBytes));
  // Wrong responses are not reported here: the workload makes the same calls next.
  if (data !== undefined) await runCount(load, data.put, Math.min(PRIMING.puts, byBytes));
  else await fill({ ...load, keyCount: Math.min(load.keyCount, PRIMING.puts, byBytes) });
  await awaitCommits(load);
}

const PRIMING_READS = { count: 40_000, msMax: 1_000 };

/** Compiles the read path of a new process, whose rate doubles over its first reads. */
async function primeReads(context: WorkloadContext): Promise<void> {
  // The write buffer serves reads, too.
  await awaitCommits(context.load);
  const untilMs = nodeClock.nowMs() + PRIMING_READS.msMax;
  let left = PRIMING_READS.count;
  // Wrong responses are not reported here: the workload makes the same calls next.
  await runWhile(context.load, {
    choose: datasetOf(context).get,
    goesOn: () => left-- > 0 && nodeClock.nowMs() < untilMs,
  });
}

function range(
  { keys, prng }: Source,
  load: LoadOptions,
  options: { isSerializable: boolean; span?: number; isKeysOnly?: boolean; isCountOnly?: boolean },
): Operation {
  const { valueBytes } = load;
  const span = Math.min(options.span ?? 1, load.keyCount);
  return rangeOperation({ keys, prng, ...options, span, valueBytes });
}

/** Traits of a workload of small unary calls. */
export const UNARY = { canSplit: true, takesRate: true, takesStreams: true } as const;
const WRITES = { isWrite: true } as const;
/** Traits of a workload that reads from a warm cache. */
export const CACHED_READS = { needsFill: true, isRead: true, prepare: warmCache } as const;
const READS = { needsFill: true, isRead: true } as const;

/** One operation again and again. */
function single(
  name: string,
  title: string,
  operation: (source: Source, load: LoadOptions) => Operation,
  traits: Pick<Workload, "needsFill" | "isRead" | "isWrite" | "prepare">,
): Workload {
  return {
    name,
    title,
    ...UNARY,
    ...traits,
    run({ load, onConnected, yieldTurn }) {
      const chosen = operation(createSource(load), load);
      return runLoad(load, () => chosen, { onConnected, yieldTurn });
    },
  };
}

/** One client with one call at a time: the latency of an idle server. */
function alone(workload: Workload, name: string, title: string): Workload {
  return {
    ...workload,
    name,
    title,
    canSplit: false,
    takesRate: false,
    takesStreams: false,
    connectionsMax: 1,
    run: ({ load, server, data, yieldTurn }) =>
      workload.run({
        server,
        data,
        yieldTurn,
        load: { ...load, connections: 1, streams: 1, ratePerSecond: undefined },
      }),
  };
}

/** Few calls at a time, for those that keep a server busy for milliseconds each. */
function narrow(workload: Workload): Workload {
  return {
    ...workload,
    takesStreams: false,
    hasFixedConnections: true,
    run: ({ load, server, team, yieldTurn }) =>
      workload.run({
        server,
        yieldTurn,
        load: { ...load, connections: wideConnections(team), streams: 1 },
      }),
  };
}

/** What a mix may consist of, by the name of the workload that makes only that call. */
const MIXABLE = new Map<string, (source: Source, load: LoadOptions) => Operation>([
  ["put", putOperation],
  ["txn-put", txnPutOperation],
  ["range", (source, load) => range(source, load, { isSerializable: false })],
  ["range-serializable", (source, load) => range(source, load, { isSerializable: true })],
  ["range-10", (source, load) => range(source, load, { isSerializable: false, span: 10 })],
]);

/** "put:30+range:70": each call is drawn by these weights. @throws BenchError "USAGE" */
export function mixOf(name: string): Workload {
  const parts = name.split("+").map((part) => {
    const [, call = "", weight] = /^(.*):([1-9]\d{0,5})$/.exec(part) ?? [];
    if (MIXABLE.has(call)) return { call, weight: Number(weight) };
    const remedy = `write a mix as put:30+range:70, with whole weights, of ${[...MIXABLE.keys()].join(", ")}`;
    throw new BenchError("USAGE", `--workloads ${name}: ${remedy}`);
  });
  if (parts.length < 2) {
    throw new BenchError("USAGE", `--workloads ${name}: join the calls of a mix with +`);
  }
  const total = parts.reduce((sum, { weight }) => sum + weight, 0);
  const shares = parts.map(
    ({ call, weight }) => `${+((100 * weight) / total).toPrecision(3)} % ${call}`,
  );
  return {
    name,
    title: shares.join(", "),
    ...UNARY,
    ...(parts.some(({ call }) => call.startsWith("range")) && CACHED_READS),
    isWrite: parts.some(({ call }) => call.endsWith("put")),
    run(context) {
      const source = createSource(context.load);
      const operations = parts.map(({ call }) => MIXABLE.get(call)!(source, context.load));
      const choose = (): Operation => {
        let i = 0;
        for (let left = source.prng.below(total); left >= parts[i]!.weight; i++) {
          left -= parts[i]!.weight;
        }
        return operations[i]!;
      };
      return runLoad(context.load, choose, context);
    },
  };
}

/** Connections in total over all processes; each process has at least one. */
const WIDE_CONNECTIONS = 4;

function wideConnections(team: Team = ALONE): number {
  return Math.max(1, portionOf(WIDE_CONNECTIONS, team));
}

/** At least so many are timed. */
const WIDE_CALLS_MIN = 16;

interface Wide {
  readonly span: number;
  readonly streams: number;
  readonly isStream?: boolean;
}

/** Ranges over many keys need few streams, or their responses fill the machine's memory. */
function wide(name: string, title: string, { span, streams, isStream }: Wide): Workload {
  return {
    name,
    title,
    ...READS,
    canSplit: true,
    takesRate: streams > 1,
    connectionsMax: WIDE_CONNECTIONS,
    run({ load, team, yieldTurn }) {
      const { keys, prng } = createSource(load);
      const operation = (isStream ? rangeStreamOperation : rangeOperation)({
        keys,
        prng,
        isSerializable: false,
        valueBytes: load.valueBytes,
        span: Math.min(span, load.keyCount),
      });
      const connections = Math.min(load.connections, wideConnections(team));
      const narrowed = { ...load, streams, connections };
      if (streams === 1) return runWhole(narrowed, operation);
      return runLoad(narrowed, () => operation, { yieldTurn });
    },
  };
}

/**
 * Few responses of many megabytes fit into a short run, so every call that was started counts. The
 * measured time lasts until the last call has ended, and a slow server gets extra time to serve
 * enough calls for a meaningful median.
 */
async function runWhole(
  load: LoadOptions,
  operation: Operation | (() => Operation),
): Promise<LoadResult> {
  const warmUp = await runCount(load, operation, load.connections);
  const untilMs = nodeClock.nowMs() + load.seconds * 1000;
  const result = await runCount(load, operation, WIDE_CALLS_MIN, untilMs);
  const total = result.total + warmUp.total;
  return { ...result, total, errors: sumOfErrors(warmUp.errors, result.errors) };
}

const put: Workload = {
  name: "put",
  title: "put, until the engine has committed",
  takesData: true,
  ...UNARY,
  ...WRITES,
  run: (context) => runLoad(context.load, datasetOf(context).put, context),
};

const rangeOne: Workload = {
  name: "range",
  title: "cached read of one key, linearizable",
  takesData: true,
  ...UNARY,
  ...CACHED_READS,
  run: (context) => runLoad(context.load, datasetOf(context).get, context),
};

const rangeUncached: Workload = {
  ...rangeOne,
  name: "range-uncached",
  title: "engine read of one key, linearizable: the cache is off",
  isUncached: true,
  prepare: primeReads,
};

const list: Workload = {
  name: "list",
  title: `pages of ${PAGE_KEYS} keys from anywhere in the store`,
  takesData: true,
  ...READS,
  connectionsMax: WIDE_CONNECTIONS,
  async run(context) {
    const connections = Math.min(context.load.connections, WIDE_CONNECTIONS);
    const load = { ...context.load, connections, streams: 1 };
    const { page } = datasetOf(context);
    const { yieldTurn } = context;
    const result = await (yieldTurn === undefined
      ? runWhole(load, page)
      : runSliced(load, page, { yieldTurn, callsMin: WIDE_CALLS_MIN }));
    return { ...result, unit: "pages" };
  },
};

export const KV_WORKLOADS: readonly Workload[] = [
  put,
  rangeOne,
  rangeUncached,
  single(
    "range-serializable",
    "cached read of one key, serializable",
    MIXABLE.get("range-serializable")!,
    CACHED_READS,
  ),
  { ...mixOf("put:20+range:80"), name: "mixed", title: "20 % put, 80 % cached read, linearizable" },
  single("txn-put", "transaction: compare and put", txnPutOperation, WRITES),
  {
    ...mixOf("txn-put:20+range:80"),
    name: "txn-mixed",
    title: "20 % compare-and-put, 80 % cached read",
  },
  alone(put, "put-alone", "put, one client, one at a time"),
  alone(rangeOne, "range-alone", "cached read, one client, one at a time"),
];

export const WIDE_WORKLOADS: readonly Workload[] = [
  wide("range-10", "range of 10 keys", { span: 10, streams: 50 }),
  list,
  wide("range-100k", "range of all keys (100,000 at most)", { span: 100_000, streams: 1 }),
  wide("range-stream", "RangeStream of all keys (100,000 at most)", {
    span: 100_000,
    streams: 1,
    isStream: true,
  }),
  narrow(
    single(
      "range-keys-only",
      "range of 1,000 keys, keys only",
      (source, load) =>
        range(source, load, { isSerializable: false, span: 1000, isKeysOnly: true }),
      READS,
    ),
  ),
  narrow(
    single(
      "range-count",
      "count of all keys (100,000 at most)",
      (source, load) =>
        range(source, load, { isSerializable: false, span: 100_000, isCountOnly: true }),
      READS,
    ),
  ),
];

/** More small records than the default cache holds. */
const KEYS_MAX = 250_000;
/** An engine with very slow reads is left half warm, which the run's cache hit ratio then shows. */
const WARM_MS_MAX = 5_000;
const WIDTH = { connections: 4, streams: 50 };

/** A cache grows only for keys that are read again. */
const WARM_PASSES = 2;

/** Reads every key twice at each endpoint that has a cache of records. */
async function warmCache({ load, data }: WorkloadContext): Promise<void> {
  await awaitCommits(load);
  for (const endpoint of load.endpoints) {
    const metrics = await readMetrics(endpoint, load.tls);
    if (metrics("kvorum_cache_hits_total") === undefined) continue;
    const untilMs = nodeClock.nowMs() + WARM_MS_MAX;
    for (let pass = 0; pass < WARM_PASSES; pass++) {
      let left = Math.min(load.keyCount, KEYS_MAX);
      // Wrong responses are not reported here: the workload reads the same keys next.
      await runWhile(
        { ...load, ...WIDTH, endpoints: [endpoint] },
        {
          choose: datasetOf({ load, data }).inOrder(),
          goesOn: () => left-- > 0 && nodeClock.nowMs() < untilMs,
        },
      );
    }
  }
}
