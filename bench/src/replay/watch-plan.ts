import { bytesToLatin1, prefixEnd } from "@kvorum/base";
import { type ChangeLog, PASS_SUFFIX } from "./change-log.ts";
import type { Traffic } from "./traffic.ts";

/** What the watchers of a replay watch. */
export interface WatchPlan {
  /** One for each watcher. */
  readonly ranges: readonly Range[];
  /** How many watchers get the events of each key of the change log. */
  readonly watchersByName: ReadonlyMap<string, number>;
  /** What a pass causes. It differs from the traffic's where the keys allow nothing closer. */
  readonly eventsPerChange: number;
}

/** `[start, end)`, with one character for each byte. An `end` of "\0" is the end of all keys. */
export interface Range {
  readonly start: string;
  readonly end: string;
}

/** Each watcher gets a stream of its own. */
const WATCHERS_MAX = 10_000;
/** Most of an API server's watchers are of kinds that never change. */
const IDLE = rangeOf("/kvorum-bench/idle/");
/**
 * The prefixes that watchers take, from narrow to wide: up to the second slash, as in
 * "/registry/pods/", then up to the first, and then none. A key without a slash gives one byte.
 */
export const PREFIXES = [/^\/?(?:[^/]+\/){1,2}|^./s, /^\/?[^/]+\/|^./s, /^/];

/**
 * Gives the busiest prefixes a watcher each, again and again, until the events are as many as the
 * traffic says. The prefixes are the narrowest with which the watchers suffice. The last busy
 * watcher gets only a part of its prefix, and the others stay idle.
 */
export function planWatches({ steps, olderKeys }: ChangeLog, traffic: Traffic): WatchPlan {
  const storedName = (name: string) => (olderKeys.has(name) ? name : name + PASS_SUFFIX);
  const names = steps.flat().map(({ name }) => name);
  // The key of each change, in order, so that a range's changes are a slice.
  const changes = names.map(storedName).sort();
  const sliceOf = ({ start, end }: Range) =>
    [indexOf(changes, start), end === "\0" ? changes.length : indexOf(changes, end)] as const;
  const eventsOf = (range: Range): number => sliceOf(range)[1] - sliceOf(range)[0];
  const totalOf = (some: readonly Range[]) => some.reduce((sum, one) => sum + eventsOf(one), 0);
  // The count of watchers is that of one moment, and may lack those that got the events.
  const needed = Math.max(traffic.watchers, Math.ceil(traffic.eventsPerChange));
  const watchers = Math.min(WATCHERS_MAX, needed);
  let missing = Math.round(traffic.eventsPerChange * changes.length);
  let whole: Range[] = [];
  for (const pattern of PREFIXES) {
    const kinds = [...new Set(names.map((name) => pattern.exec(name)![0]))]
      .map(rangeOf)
      .map((range) => ({ range, events: eventsOf(range) }))
      .sort((a, b) => b.events - a.events);
    whole = Array.from({ length: watchers }, (_, i) => kinds[i % kinds.length]!.range);
    if (totalOf(whole) >= missing) break;
  }
  const ranges = whole.map((kind) => {
    if (missing <= 0) return IDLE;
    const [from, to] = sliceOf(kind);
    const range = missing >= to - from ? kind : { ...kind, end: changes[from + missing]! };
    const events = eventsOf(range);
    missing -= events;
    return events > 0 ? range : IDLE;
  });
  const watchersAt = new Int32Array(changes.length + 1);
  for (const [from, to] of ranges.map(sliceOf)) {
    watchersAt[from]!++;
    watchersAt[to]!--;
  }
  for (let i = 1; i < changes.length; i++) watchersAt[i]! += watchersAt[i - 1]!;
  return {
    ranges,
    watchersByName: new Map(
      names.map((name) => [name, watchersAt[indexOf(changes, storedName(name))]!]),
    ),
    eventsPerChange: totalOf(ranges) / changes.length,
  };
}

export function rangeOf(prefix: string): Range {
  if (prefix === "") return { start: "\0", end: "\0" };
  return { start: prefix, end: bytesToLatin1(prefixEnd(Buffer.from(prefix, "latin1"))) };
}

/** The index of the first of the sorted names that is not below `name`. */
function indexOf(sorted: readonly string[], name: string): number {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (sorted[middle]! < name) low = middle + 1;
    else high = middle;
  }
  return low;
}
