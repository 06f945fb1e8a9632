import type { LoadOptions } from "../load/load-options.ts";
import type { CallState, Operation } from "../load/operation.ts";
import { createSource, runLoad, type Source } from "../load/session.ts";
import { CACHED_READS, UNARY } from "../workloads/kv/kv-workloads.ts";
import { putOperation, writePut } from "../workloads/kv/put-operation.ts";
import { rangeOperation } from "../workloads/kv/range-operation.ts";
import type { Workload } from "../workloads/workload.ts";
import { Latest, scrambledZipfian } from "./distributions.ts";

type Kind = "read" | "update" | "insert" | "scan" | "read-modify-write";

/** One of YCSB's workloads. */
interface Mix {
  /** How keys are chosen for reads, updates and the start of a scan. */
  readonly distribution: "zipfian" | "latest";
  /** Adds up to 100. */
  readonly percent: Partial<Record<Kind, number>>;
}

/** Source: the files workloada to workloadf in YCSB's repository. */
export const CORE_MIXES = {
  a: { distribution: "zipfian", percent: { read: 50, update: 50 } },
  b: { distribution: "zipfian", percent: { read: 95, update: 5 } },
  c: { distribution: "zipfian", percent: { read: 100 } },
  d: { distribution: "latest", percent: { read: 95, insert: 5 } },
  e: { distribution: "zipfian", percent: { scan: 95, insert: 5 } },
  f: { distribution: "zipfian", percent: { read: 50, "read-modify-write": 50 } },
} as const satisfies Record<string, Mix>;

/** YCSB's core workloads A to F. */
export const YCSB_WORKLOADS: readonly Workload[] = Object.entries<Mix>(CORE_MIXES).map(
  ([letter, mix]) => {
    const parts = Object.entries(mix.percent).map(([kind, percent]) => `${percent} % ${kind}`);
    return {
      ...UNARY,
      ...CACHED_READS,
      name: `ycsb-${letter}`,
      title: `YCSB ${letter.toUpperCase()}: ${parts.join(", ")}, ${mix.distribution}`,
      isWrite: mix.percent.read !== 100,
      // Processes would insert the same keys.
      canSplit: mix.percent.insert === undefined,
      run: (context) => runLoad(context.load, mixOf(mix, context.load), context),
    };
  },
);

/** A scan has from 1 to this many keys, all lengths equally often. Source: YCSB's workloade. */
const SCAN_KEYS_MAX = 100;

/** Returns what chooses each call of a mix, on a key space that is filled. */
export function mixOf({ distribution, percent }: Mix, load: LoadOptions): () => Operation {
  const source = createSource(load);
  const { prng } = source;
  const inserts = new Inserts(load.keyCount);
  const latest = new Latest();
  const pick = (): number =>
    distribution === "latest"
      ? latest.pick(prng, inserts.present)
      : scrambledZipfian(prng, load.keyCount);
  const range = (span: number): Operation =>
    rangeOperation({
      ...source,
      span,
      valueBytes: load.valueBytes,
      isSerializable: false,
      first: () => Math.min(pick(), inserts.present - span),
    });
  const read = range(1);
  const lengths = percent.scan === undefined ? 0 : Math.min(SCAN_KEYS_MAX, load.keyCount);
  const scans = Array.from({ length: lengths }, (_, i) => range(i + 1));
  const update = putOf(source, pick);
  const insert = inserts.operation(source);
  // As in YCSB, the write is not conditional on what was read.
  const modify = { ...read, next: putOf(source, ({ key }) => key) };
  const choosers: Record<Kind, () => Operation> = {
    read: () => read,
    update: () => update,
    insert: () => insert,
    scan: () => scans[prng.below(scans.length)]!,
    "read-modify-write": () => modify,
  };
  const slots = Object.entries(percent).flatMap(([kind, share]) =>
    Array.from({ length: share }, () => choosers[kind as Kind]),
  );
  return () => slots[prng.below(slots.length)]!();
}

function putOf(source: Source, keyOf: (state: CallState) => number): Operation {
  return {
    ...putOperation(source),
    write(into, at, state) {
      state.key = keyOf(state);
      return writePut(into, at, state.key, source);
    },
  };
}

/** Numbers new keys, and knows which may be read: responses to inserts arrive in any order. */
class Inserts {
  /** All keys below this number exist. */
  present: number;
  #next: number;
  readonly #ahead = new Set<number>();

  constructor(filled: number) {
    this.present = filled;
    this.#next = filled;
  }

  operation(source: Source): Operation {
    const put = putOf(source, () => this.#next++);
    return {
      ...put,
      check: (bytes, start, end, state) => {
        const fault = put.check(bytes, start, end, state);
        if (fault === undefined) this.#ahead.add(state.key);
        while (this.#ahead.delete(this.present)) this.present++;
        return fault;
      },
    };
  }
}
