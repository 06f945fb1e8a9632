import { etcdserverpb } from "@kvorum/api";
import { compareBytes } from "@kvorum/base";
import { emptyRevision } from "../key-index/found-revision.ts";
import type { KeyRange } from "../key-index/packed/key-tree.ts";
import { keyAfter } from "../key-index/tree-index.ts";
import { limits } from "../limits.ts";
import { prefetchRange } from "../read/prefetch.ts";
import { findNewest } from "../read/read-latest.ts";
import type { SteppedRead } from "../read/time-slices.ts";
import { KeyValueReader } from "../record/key-value.ts";
import { type StoreState, toKeyOrRange } from "../store-state.ts";

const { Compare_CompareResult: Result, Compare_CompareTarget: Target } = etcdserverpb;

/**
 * Evaluates a transaction's compares in steps, at the revision at which it is created. They succeed
 * if all hold; an empty list does. The caller keeps that revision readable.
 */
export class Compares {
  readonly request: etcdserverpb.TxnRequest;
  /** Final once `isDone`. */
  succeeded = true;
  readonly #state: StoreState;
  readonly #at: number;
  #compared = 0;
  #read: CompareRead | undefined;

  constructor(state: StoreState, request: etcdserverpb.TxnRequest) {
    this.request = request;
    this.#state = state;
    this.#at = state.currentRevision;
  }

  get isDone(): boolean {
    return !this.succeeded || this.#compared === this.request.compare.length;
  }

  /**
   * A range walk uses the whole step; a single key costs only its own units.
   * @returns the units that were used
   */
  step(units: number): number {
    const state = this.#state;
    let used = 0;
    for (; used < units && !this.isDone; this.#compared++) {
      const compare = this.request.compare[this.#compared]!;
      if (compare.rangeEnd.length === 0 && state.currentRevision === this.#at) {
        this.succeeded = holdsForNewest(state, compare);
        used += limits.rangeFetchUnits;
        continue;
      }
      this.#read ??= new CompareRead(state, compare, this.#at);
      if (!this.#read.step(units)) return units;
      this.succeeded = this.#read.response();
      this.#read = undefined;
      used = units;
    }
    return used;
  }
}

/** Evaluates the compare of a single key at the current revision. */
function holdsForNewest(state: StoreState, compare: etcdserverpb.Compare): boolean {
  if (!findNewest(state, compare.key, found)) return holdsForMissing(compare);
  return isSatisfiedBy(compare, orderOfFound(state, compare));
}

/**
 * Finds whether every key that a compare names satisfies it at `at`, which the caller keeps
 * readable.
 */
class CompareRead implements SteppedRead<boolean> {
  readonly #state: StoreState;
  readonly #compare: etcdserverpb.Compare;
  readonly #at: number;
  /** Undefined once the walk is over. */
  #remainder: KeyRange | undefined;
  #hasMatched = false;
  #isSatisfied = true;

  constructor(state: StoreState, compare: etcdserverpb.Compare, at: number) {
    this.#state = state;
    this.#compare = compare;
    this.#at = at;
    this.#remainder = toKeyOrRange(compare.key, compare.rangeEnd);
  }

  step(units: number): boolean {
    const [state, compare, at, range] = [this.#state, this.#compare, this.#at, this.#remainder!];
    const isReading = compare.target === Target.VALUE || compare.target === Target.LEASE;
    let left = isReading ? units / limits.rangeFetchUnits : units;
    if (isReading) prefetchRange(state, range, { at, keysMax: left });
    this.#remainder = undefined;
    state.index.visit(range, at, found, (key) => {
      this.#hasMatched = true;
      this.#isSatisfied = isSatisfiedBy(compare, orderOfFound(state, compare));
      if (!this.#isSatisfied || --left > 0) return this.#isSatisfied;
      this.#remainder = { start: keyAfter(key()), end: range.end };
      return false;
    });
    return this.#remainder === undefined;
  }

  response(): boolean {
    return this.#hasMatched ? this.#isSatisfied : holdsForMissing(this.#compare);
  }
}

/** An all-zero KeyValue is compared, except that no value can match a missing key. */
function holdsForMissing(compare: etcdserverpb.Compare): boolean {
  return compare.target !== Target.VALUE && isSatisfiedBy(compare, orderOfMissing(compare));
}

const found = emptyRevision();
const reader = new KeyValueReader();
const EMPTY = Buffer.alloc(0);

/** An unknown result is true, as in etcd. */
function isSatisfiedBy(compare: etcdserverpb.Compare, order: number): boolean {
  switch (compare.result) {
    case Result.EQUAL:
      return order === 0;
    case Result.NOT_EQUAL:
      return order !== 0;
    case Result.GREATER:
      return order > 0;
    case Result.LESS:
      return order < 0;
    default:
      return true;
  }
}

/** The found key against the wanted value; an unknown target counts as equal. */
function orderOfFound(state: StoreState, compare: etcdserverpb.Compare): number {
  switch (compare.target) {
    case Target.VERSION:
      return found.version - wantedNumber(compare, "version");
    case Target.CREATE:
      return found.created - wantedNumber(compare, "createRevision");
    case Target.MOD:
      return found.main - wantedNumber(compare, "modRevision");
    case Target.VALUE:
      reader.read(state.reader.borrow(found.main, found.sub));
      return compareBytes(reader.value(), wantedValue(compare));
    case Target.LEASE:
      reader.read(state.reader.borrow(found.main, found.sub));
      return orderOfLeases(reader.lease, wantedLease(compare));
    default:
      return 0;
  }
}

function orderOfMissing(compare: etcdserverpb.Compare): number {
  switch (compare.target) {
    case Target.VERSION:
      return -wantedNumber(compare, "version");
    case Target.CREATE:
      return -wantedNumber(compare, "createRevision");
    case Target.MOD:
      return -wantedNumber(compare, "modRevision");
    case Target.LEASE:
      return orderOfLeases(0n, wantedLease(compare));
    default:
      return 0;
  }
}

/** The union's value counts only if its case is the target's own; else it is zero. */
function wantedNumber(
  { targetUnion }: etcdserverpb.Compare,
  wanted: "version" | "createRevision" | "modRevision",
): number {
  return targetUnion?.$case === wanted ? targetUnion.value : 0;
}

function wantedValue({ targetUnion }: etcdserverpb.Compare): Uint8Array {
  return targetUnion?.$case === "value" ? targetUnion.value : EMPTY;
}

function wantedLease({ targetUnion }: etcdserverpb.Compare): bigint {
  return targetUnion?.$case === "lease" ? targetUnion.value : 0n;
}

function orderOfLeases(left: bigint, right: bigint): number {
  return left < right ? -1 : left > right ? 1 : 0;
}
