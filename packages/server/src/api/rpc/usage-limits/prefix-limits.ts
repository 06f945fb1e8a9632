import { ApiError, type etcdserverpb } from "@kvorum/api";
import { bytesToLatin1, goQuote, utf8 } from "@kvorum/base";
import { Status } from "@kvorum/grpc";
import type { PrefixCount, PrefixCounts } from "@kvorum/mvcc";
import { limitBounds } from "./limits.ts";
import type { Limit, Rule, Rules } from "./parse-limits.ts";
import { type Amount, type Growth, GrowthMeter, type Write } from "./write-growth.ts";

/** A prefix of the file, with its use. */
export interface LimitedPrefix {
  readonly name: string;
  readonly rule: Rule<"prefixes">;
  readonly count: PrefixCount;
  /** What this member's writes in flight add. */
  readonly inFlight: Amount;
  /** A prefix that a change of the file has added limits nothing until its keys are counted. */
  readonly isNew: boolean;
  /** The bytes at which the member found the prefix full; undefined while it has space. */
  fullBytes: number | undefined;
}

/** Whether a write fits. */
export type Verdict =
  | { readonly kind: "unlimited" }
  /** Ask again after `scan`. */
  | { readonly kind: "uncounted"; readonly scan: Promise<void> }
  | { readonly kind: "fits"; readonly growth: Growth; readonly credited: Set<string> | undefined }
  | Excess;

interface Excess {
  readonly kind: "exceeds";
  readonly prefix: LimitedPrefix;
  readonly unit: keyof Amount;
  readonly added: number;
}

const UNITS = ["bytes", "keys"] as const;
const UNLIMITED = { kind: "unlimited" } as const;

/** Judges writes by the limits of prefixes, and keeps the account of those in flight. */
export class PrefixLimits {
  readonly #opened: { readonly store: { readonly prefixCounts: PrefixCounts } };
  readonly #file: { readonly rules: Pick<Rules, "prefixes"> };
  /** What `#limited` was made of. */
  #source: { readonly counts: PrefixCounts; readonly rules: Rules["prefixes"] } | undefined;
  #limited = new Map<PrefixCount, LimitedPrefix>();
  /** The prefixes for each list of counts that `PrefixCounts.of` has returned. */
  #nested = new WeakMap<readonly PrefixCount[], readonly LimitedPrefix[]>();
  /** The keys that a write in flight frees, and needs to fit. No other write may count on them. */
  readonly #spent = new Set<string>();

  constructor(
    opened: { readonly store: { readonly prefixCounts: PrefixCounts } },
    file: { readonly rules: Pick<Rules, "prefixes"> },
  ) {
    this.#opened = opened;
    this.#file = file;
  }

  get isEmpty(): boolean {
    return this.#file.rules.prefixes.size === 0;
  }

  /** The prefixes whose use is known. */
  counted(): LimitedPrefix[] {
    this.follow();
    return [...this.#limited.values()].filter(({ count }) => count.scan === undefined);
  }

  /** Call it periodically, so that a prefix is also found full if only other members write to it. */
  check(): void {
    for (const prefix of this.counted()) {
      const [{ bytes }, max] = [prefix.count, prefix.rule.bytes?.max ?? Number.POSITIVE_INFINITY];
      if (bytes > max) prefix.fullBytes ??= bytes;
      else if (bytes + prefix.inFlight.bytes <= max) prefix.fullBytes = undefined;
    }
  }

  /** Catches up with a changed file, and with a leader's snapshot, which replaces the store. */
  follow(): PrefixCounts {
    const counts = this.#opened.store.prefixCounts;
    const rules = this.#file.rules.prefixes;
    const source = this.#source;
    if (source?.counts === counts && source.rules === rules) return counts;
    const before = new Map([...this.#limited.values()].map((prefix) => [prefix.name, prefix]));
    const followed = counts.follow([...rules.keys()].map((name) => bytesToLatin1(utf8(name))));
    this.#source = { counts, rules };
    this.#nested = new WeakMap();
    this.#limited = new Map(
      [...rules].map(([name, rule], i) => {
        const [count, known] = [followed[i]!, before.get(name)];
        const inFlight = known?.inFlight ?? { bytes: 0, keys: 0 };
        const isNew = source?.counts === counts && (known?.isNew ?? true);
        const fullBytes = known?.rule.bytes?.max === rule.bytes?.max ? known?.fullBytes : undefined;
        return [count, { name, rule, count, inFlight, isNew, fullBytes }];
      }),
    );
    return counts;
  }

  /**
   * The fast path, for a write whose puts all belong to the same prefixes, which are far from full.
   * @param requestBytes the size of the encoded write
   * @returns as `reserve`; undefined if the write needs `judge`
   */
  reserveRoughly(write: Write, requestBytes: number): (() => void) | undefined {
    const prefixCounts = this.follow();
    const counts =
      "key" in write ? prefixCounts.of(write.key) : sharedCountsOf(write, prefixCounts);
    if (counts === undefined) return undefined;
    const keys = "key" in write ? 1 : Math.max(write.success.length, write.failure.length);
    const bytes = requestBytes + keys * limitBounds.recordOverheadBytes;
    const prefixes = this.#nested.get(counts) ?? this.#prefixesOf(counts);
    for (const { rule, count, inFlight } of prefixes) {
      const hasSlack =
        isFarBelow(rule.bytes, count.bytes, inFlight.bytes + bytes) &&
        isFarBelow(rule.keys, count.keys, inFlight.keys + keys);
      if (!hasSlack || count.scan !== undefined) return undefined;
    }
    for (const { inFlight } of prefixes) {
      inFlight.bytes += bytes;
      inFlight.keys += keys;
    }
    return () => {
      for (const { inFlight } of prefixes) {
        inFlight.bytes -= bytes;
        inFlight.keys -= keys;
      }
    };
  }

  judge(write: Write): Verdict {
    const counts = this.follow();
    const verdict = this.#judge(write, new GrowthMeter(counts));
    if (verdict.kind !== "exceeds" || "key" in write) return verdict;
    return this.#judge(write, new GrowthMeter(counts, this.#spent));
  }

  /**
   * Counts a write as in flight. Call it in the same turn as `judge`.
   * @returns a function to call once, when the write is applied or has failed
   */
  reserve({ growth, credited }: Extract<Verdict, { kind: "fits" }>): () => void {
    const parts = [...growth].map(
      ([count, amount]) => [this.#limited.get(count)!.inFlight, amount] as const,
    );
    const add = (sign: 1 | -1): void => {
      for (const [inFlight, { bytes, keys }] of parts) {
        inFlight.bytes += sign * Math.max(0, bytes);
        inFlight.keys += sign * Math.max(0, keys);
      }
      if (credited === undefined) return;
      for (const key of credited) this.#spent[sign === 1 ? "add" : "delete"](key);
    };
    add(1);
    return () => add(-1);
  }

  #prefixesOf(counts: readonly PrefixCount[]): readonly LimitedPrefix[] {
    return this.#nested.getOrInsert(
      counts,
      counts.map((count) => this.#limited.get(count)!),
    );
  }

  #judge(write: Write, meter: GrowthMeter): Verdict {
    const growth = meter.of(write);
    if (growth.size === 0) return UNLIMITED;
    for (const [count, amount] of growth) {
      const prefix = this.#limited.get(count)!;
      for (const unit of UNITS) {
        const [limit, added] = [prefix.rule[unit], amount[unit]];
        if (limit === undefined || added <= 0) continue;
        if (count.scan !== undefined) {
          if (!prefix.isNew) return { kind: "uncounted", scan: count.scan };
          continue;
        }
        const total = count[unit] + prefix.inFlight[unit] + added;
        if (total <= limit.max) continue;
        if (unit === "bytes" && !meter.beyondGrace.has(count)) {
          prefix.fullBytes ??= Math.max(count.bytes, limit.max);
          if (total <= prefix.fullBytes * (1 + limitBounds.grace.fraction)) continue;
        }
        return { kind: "exceeds", prefix, unit, added };
      }
    }
    return { kind: "fits", growth, credited: meter.credited };
  }
}

/** The counts that each put of the transaction belongs to; undefined if they differ, or it nests. */
function sharedCountsOf(
  { success, failure }: etcdserverpb.TxnRequest,
  prefixCounts: PrefixCounts,
): readonly PrefixCount[] | undefined {
  let shared: readonly PrefixCount[] | undefined;
  for (const { request } of [...success, ...failure]) {
    if (request?.$case === "requestTxn") return undefined;
    if (request?.$case !== "requestPut") continue;
    const counts = prefixCounts.of(request.value.key);
    shared ??= counts;
    if (counts !== shared) return undefined;
  }
  return shared ?? [];
}

function isFarBelow(limit: Limit | undefined, used: number, inFlight: number): boolean {
  if (limit === undefined) return true;
  const { useFraction, inFlightFraction } = limitBounds.rough;
  return used <= limit.max * useFraction && inFlight <= limit.max * inFlightFraction;
}

/** Counts the refusal of a write, and returns its error. */
export function refusalOf({ prefix, unit, added }: Excess): ApiError {
  const limit: Limit = prefix.rule[unit]!;
  limit.refusals++;
  const inFlight =
    prefix.inFlight[unit] === 0 ? "" : `, writes in flight add ${prefix.inFlight[unit]}`;
  const use = `${prefix.count[unit]} are in use${inFlight}, and this write adds ${added}`;
  const text = `the prefix ${goQuote(prefix.name)} has a limit of ${limit.max} ${unit}: ${use}`;
  return new ApiError(
    Status.RESOURCE_EXHAUSTED,
    `${text}; delete keys under it, or raise the limit`,
  );
}
