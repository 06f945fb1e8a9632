// Which clients, methods and prefixes get a row of their own. The server, `kvorumctl top` and the
// web console rank them by the same weight; each has its own limit of rows.

/** This many bytes weigh as much as one request, so a client with a few huge ranges is listed. */
export const BYTES_PER_REQUEST = 4_096;
/** A prefix has at most this many segments: "/registry/pods/default/". */
export const PREFIX_SEGMENTS_MAX = 3;

/** @param bytes received and sent, in the same window as the requests */
export function trafficWeight(requests: number, bytes: number, watchers: number): number {
  return requests + watchers + bytes / BYTES_PER_REQUEST;
}

/** "/a/" for "/a/b/"; undefined for "/a/" and for a whole key. */
export function parentOfPrefix(prefix: string): string | undefined {
  const slash = prefix.lastIndexOf("/", prefix.length - 2);
  return slash > 0 ? prefix.slice(0, slash + 1) : undefined;
}

/** Each request counts in one row, so a prefix's row leaves out those of the prefixes below it. */
export function isRemainder(prefix: string, listed: readonly string[]): boolean {
  return (
    prefix.endsWith("/") && listed.some((other) => other !== prefix && other.startsWith(prefix))
  );
}

export type NamedRow<Row> = readonly [name: string, row: Row];

export interface RankingOptions<Row> {
  readonly limit: number;
  readonly weightOf: (row: Row) => number;
  readonly add: (a: Row, b: Row) => Row;
  /** Rows that miss the list are added to their parents, so many light siblings show as one. */
  readonly parentOf?: ((name: string) => string | undefined) | undefined;
}

/** Adds up rows of the same name. `heaviest` is sorted by weight; `rest` holds all other counts. */
export function rankTraffic<Row>(
  rows: Iterable<NamedRow<Row>>,
  { limit, weightOf, add, parentOf }: RankingOptions<Row>,
): { heaviest: NamedRow<Row>[]; rest: Row[] } {
  const sums = new Map<string, Row>();
  const addTo = (name: string, row: Row): void => {
    const sum = sums.get(name);
    sums.set(name, sum === undefined ? row : add(sum, row));
  };
  const byWeight = () => [...sums].sort(([, a], [, b]) => weightOf(b) - weightOf(a));
  for (const [name, row] of rows) addTo(name, row);

  const rest: Row[] = [];
  // Each round moves counts up by one level; the last one only cuts.
  for (let levels = PREFIX_SEGMENTS_MAX; sums.size > limit; levels--) {
    const cut = byWeight().slice(limit);
    for (const [name] of cut) sums.delete(name);
    for (const [name, row] of cut) {
      const parent = levels > 0 ? parentOf?.(name) : undefined;
      if (parent === undefined) rest.push(row);
      else addTo(parent, row);
    }
  }
  return { heaviest: byWeight(), rest };
}
