// Adds up the traffic that a cluster's members report, for `kvorumctl top` and the web console.
import { PREFIX_SEGMENTS_MAX, parentOfPrefix, trafficWeight } from "./traffic-ranking.ts";

export const TRAFFIC_COUNTS = [
  "requests",
  "receivedBytes",
  "sentBytes",
  "errors",
  "watchers",
] as const;

export type TrafficCounts = Record<(typeof TRAFFIC_COUNTS)[number], number>;

/** One row of a member's response. */
export interface TrafficRow extends TrafficCounts {
  /** The row sums everything that has no row of its own. */
  readonly others: boolean;
}

/** The heaviest rows of all members, most requests first. */
export interface TrafficList {
  readonly rows: readonly (readonly [name: string, counts: TrafficCounts])[];
  /** The sum of the rows that missed the list, here or on a member; undefined if none did. */
  readonly others: TrafficCounts | undefined;
}

export interface TrafficListOptions<Row> {
  readonly limit: number;
  /** Rows with the same name are added up. */
  readonly nameOf: (row: Row) => string;
  /** A prefix that misses the list is added to its parent, so many light siblings show as one. */
  readonly arePrefixes?: boolean;
}

/** Merges one list, such as the clients, of all members. */
export function sumTrafficRows<Row extends TrafficRow>(
  rows: readonly Row[],
  { limit, nameOf, arePrefixes }: TrafficListOptions<Row>,
): TrafficList {
  const sums = new Map<string, TrafficCounts>();
  const unlisted: TrafficCounts[] = [];
  const add = (name: string | undefined, counts: TrafficCounts): void => {
    if (name === undefined) unlisted.push(counts);
    else sums.set(name, sumCounts([sums.get(name), counts]));
  };
  const byWeight = () => [...sums].sort(([, a], [, b]) => weightOf(b) - weightOf(a));
  for (const row of rows) add(row.others ? undefined : nameOf(row), row);
  // Each round moves counts up by one level; the last one only cuts.
  for (let levels = arePrefixes ? PREFIX_SEGMENTS_MAX : 0; sums.size > limit; levels--) {
    const cut = byWeight().slice(limit);
    for (const [name] of cut) sums.delete(name);
    for (const [name, counts] of cut) add(levels > 0 ? parentOfPrefix(name) : undefined, counts);
  }
  return {
    rows: byWeight().sort(([, a], [, b]) => b.requests - a.requests || b.watchers - a.watchers),
    others: unlisted.length === 0 ? undefined : sumCounts(unlisted),
  };
}

/** Undefined counts as zero. */
export function sumCounts(rows: readonly (TrafficCounts | undefined)[]): TrafficCounts {
  const sum = { requests: 0, receivedBytes: 0, sentBytes: 0, errors: 0, watchers: 0 };
  for (const row of rows) for (const count of TRAFFIC_COUNTS) sum[count] += row?.[count] ?? 0;
  return sum;
}

function weightOf({ requests, watchers, receivedBytes, sentBytes }: TrafficCounts): number {
  return trafficWeight(requests, receivedBytes + sentBytes, watchers);
}
