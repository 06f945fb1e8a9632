import { PREFIX_SEGMENTS_MAX, trafficWeight } from "@kvorum/base/keyspace";

export interface Counts {
  requests: number;
  receivedBytes: number;
  sentBytes: number;
  errors: number;
}

/** The counts of one client, method or prefix. */
export class Row implements Counts {
  readonly name: string;
  requests = 0;
  receivedBytes = 0;
  sentBytes = 0;
  errors = 0;
  watchers = 0;
  /** The id of the table that holds it; 0 once it is evicted. An id keeps no old table alive. */
  tableId: number;
  /** The weight that this name may have had in rows evicted earlier. */
  readonly #errorBound: number;

  constructor(name: string, tableId = 0, errorBound = 0) {
    this.name = name;
    this.tableId = tableId;
    this.#errorBound = errorBound;
  }

  get weight(): number {
    const bytes = this.receivedBytes + this.sentBytes;
    return this.#errorBound + trafficWeight(this.requests, bytes, this.watchers);
  }

  add(counts: Counts, times = 1): void {
    this.requests += counts.requests * times;
    this.receivedBytes += counts.receivedBytes * times;
    this.sentBytes += counts.sentBytes * times;
    this.errors += counts.errors * times;
  }

  merge(other: Row, times = 1): void {
    this.add(other, times);
    this.watchers += other.watchers * times;
  }
}

export interface TopTableOptions {
  /** Not 0, and unique among tables whose rows are cached together. */
  readonly id: number;
  readonly rowsMax: number;
  /** The row that takes over the counts of an evicted one; undefined if they are dropped. */
  readonly parentOf?: ((name: string) => string | undefined) | undefined;
}

/**
 * Counts by name in bounded memory, and keeps the heavy hitters. This is the Space-Saving algorithm
 * with batched evictions: a full table evicts its lighter half, and a new row starts with the
 * weight of the heaviest evicted one. So a name with more than 2 / `rowsMax` of the total weight
 * always has a row, however late it appears. A row's counts are lower bounds.
 */
export class TopTable {
  readonly id: number;
  readonly #options: TopTableOptions;
  readonly #rows = new Map<string, Row>();
  #evictedWeight = 0;
  #hasOverflowed = false;

  constructor(options: TopTableOptions) {
    this.id = options.id;
    this.#options = options;
  }

  /** Rows were evicted for lack of space, so the counts are no longer exact. */
  get hasOverflowed(): boolean {
    return this.#hasOverflowed;
  }

  rows(): Iterable<Row> {
    return this.#rows.values();
  }

  /** Finds or creates a row. It may evict others. */
  rowOf(name: string): Row {
    const found = this.#rows.get(name);
    if (found !== undefined) return found;
    if (this.#rows.size >= this.#options.rowsMax) {
      this.#hasOverflowed = true;
      this.shrink(this.#options.rowsMax >> 1);
    }
    return this.#findOrAdd(name);
  }

  /** Keeps the heaviest rows. The others are merged into their parents, which then compete too. */
  shrink(rowsMax: number): void {
    let evictedWeight = this.#evictedWeight;
    // Each round moves counts up by one level; the last one drops them.
    for (let levels = PREFIX_SEGMENTS_MAX; this.#rows.size > rowsMax; levels--) {
      const rows = [...this.#rows.values()].sort((a, b) => b.weight - a.weight);
      const evicted = rows.slice(rowsMax);
      for (const row of evicted) {
        this.#rows.delete(row.name);
        row.tableId = 0;
      }
      for (const row of evicted) {
        const parent = levels > 0 ? this.#options.parentOf?.(row.name) : undefined;
        if (parent !== undefined) this.#findOrAdd(parent).merge(row);
      }
      evictedWeight = Math.max(evictedWeight, evicted[0]!.weight);
    }
    this.#evictedWeight = evictedWeight;
  }

  #findOrAdd(name: string): Row {
    let row = this.#rows.get(name);
    if (row === undefined) {
      row = new Row(name, this.id, this.#evictedWeight);
      this.#rows.set(name, row);
    }
    return row;
  }
}
