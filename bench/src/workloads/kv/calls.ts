import type { CallState, Operation } from "../../load/operation.ts";
import type { Source } from "../../load/session.ts";
import { type Dataset, PAGE_KEYS } from "./dataset.ts";
import type { Deletes } from "./deletes.ts";
import { type PutOptions, putOperation } from "./put-operation.ts";
import { type RangeOptions, rangeOperation, rangeStreamOperation } from "./range-operation.ts";
import { txnPutOperation } from "./txn-operation.ts";

/** What the calls of one mix share. */
export interface MixSource extends Source {
  /** Set if the mix has deletes. */
  readonly deletes?: Deletes | undefined;
}

/** A kind of call that a mix may consist of. */
export interface Call {
  /** Returns what gives the operation of each such call. */
  readonly chooser: (source: MixSource) => () => Operation;
  /** The same call on a snapshot's data, if there is one. */
  readonly ofData?: keyof Pick<Dataset, "put" | "get" | "page">;
  readonly reads?: true;
  /** What it does to a key; "put" brings a deleted one back. */
  readonly writes?: "put" | "insert" | "delete";
  /** Its responses are too large to be mixed with others, so only its preset makes it. */
  readonly standsAlone?: true;
}

/** A scan has from 1 to this many keys, all lengths equally often. Source: YCSB's workloade. */
const SCAN_KEYS_MAX = 100;
const ALL_KEYS_MAX = 100_000;

const TXN: Call = { writes: "put", chooser: (source) => always(write(source, txnPutOperation)) };

/** The calls by their names in a mix. */
export const CALLS = {
  put: { writes: "put", ofData: "put", chooser: (source) => always(write(source, putOperation)) },
  insert: { writes: "insert", chooser: (source) => always(insert(source)) },
  delete: {
    writes: "delete",
    chooser(source) {
      const put = write(source, putOperation);
      return () => source.deletes!.next() ?? put;
    },
  },
  txn: TXN,
  "txn-put": TXN,
  range: { ...read({ span: 1 }), ofData: "get" },
  "range-serializable": read({ span: 1, isSerializable: true }),
  "range-10": read({ span: 10 }),
  list: { ...read({ span: PAGE_KEYS }), ofData: "page" },
  scan: {
    reads: true,
    chooser(source) {
      const length = Math.min(SCAN_KEYS_MAX, source.keys.count);
      const scans = Array.from({ length }, (_, i) => rangeOperation({ ...source, span: i + 1 }));
      return () => scans[source.prng.below(length)]!;
    },
  },
  // As in YCSB, the write is not conditional on what was read.
  "read-modify-write": {
    reads: true,
    writes: "put",
    chooser(source) {
      const next = write(source, putOperation, ({ key }) => key);
      return always({ ...rangeOperation({ ...source, span: 1 }), next });
    },
  },
  "range-100k": { ...read({ span: ALL_KEYS_MAX }), standsAlone: true },
  "range-stream": { ...read({ span: ALL_KEYS_MAX }, rangeStreamOperation), standsAlone: true },
  "range-keys-only": { ...read({ span: 1000, isKeysOnly: true }), standsAlone: true },
  "range-count": { ...read({ span: ALL_KEYS_MAX, isCountOnly: true }), standsAlone: true },
} as const satisfies Record<string, Call>;

export type CallName = keyof typeof CALLS;

function always(operation: Operation): () => Operation {
  return () => operation;
}

function read(options: Omit<RangeOptions, keyof MixSource>, operationOf = rangeOperation): Call {
  return {
    reads: true,
    chooser: (source) =>
      always(
        operationOf({ ...source, ...options, span: Math.min(options.span, source.keys.count) }),
      ),
  };
}

/** A put or a transaction, which in a mix with deletes takes its key from them. */
function write(
  source: MixSource,
  operationOf: (options: PutOptions) => Operation,
  keyOf: (state: CallState) => number = () => source.keys.pick(source.prng),
): Operation {
  const { deletes } = source;
  if (deletes === undefined) return operationOf({ ...source, keyOf });
  const operation = operationOf({ ...source, keyOf: (state) => deletes.beginPut(keyOf(state)) });
  return whenAcknowledged(operation, ({ key, revision }) => deletes.endPut(key, revision));
}

/** Puts of new keys. Responses arrive in any order, so the key space grows only up to a gap. */
function insert(source: MixSource): Operation {
  const { keys, deletes } = source;
  const ahead = new Set<number>();
  let next = keys.count;
  return whenAcknowledged(putOperation({ ...source, keyOf: () => next++ }), ({ key, revision }) => {
    deletes?.endPut(key, revision);
    ahead.add(key);
    while (ahead.delete(keys.count)) keys.count++;
  });
}

function whenAcknowledged(operation: Operation, note: (state: CallState) => void): Operation {
  return {
    ...operation,
    check(bytes, start, end, state) {
      const fault = operation.check(bytes, start, end, state);
      if (fault === undefined) note(state);
      return fault;
    },
  };
}
