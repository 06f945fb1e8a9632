/** The keys under one prefix, or one key. The fields are those of kvorumpb.PrefixUsage. */
export interface PrefixUsage extends Sums {
  readonly prefix: Uint8Array;
  readonly truncated: boolean;
}

export interface Usage {
  readonly total: PrefixUsage;
  readonly prefixes: PrefixUsage[];
  /** The sum of the groups that are not in `prefixes`. */
  readonly others: PrefixUsage;
  readonly largestKeys: PrefixUsage[];
  readonly mostRewrittenKeys: PrefixUsage[];
}

interface Sums {
  keys: number;
  liveBytes: number;
  historyBytes: number;
  revisions: number;
}

/** A key may be as long as a request, so longer names are truncated to bound the lists' memory. */
const NAME_BYTES_MAX = 1_024;

/**
 * Sums key sizes by prefix, and keeps the largest groups and keys. Keys come in order, so each group
 * is complete when the next begins: the sums are exact, and memory depends only on `rowsMax`.
 * Keys are latin1 strings, one character a byte.
 */
export class UsageTally {
  readonly #prefix: string;
  readonly #depth: number;
  readonly #total = noSums();
  readonly #groups: TopRows;
  readonly #largest: TopRows;
  readonly #rewritten: TopRows;
  readonly #key = noSums();
  #group = noSums();
  #groupName = "";
  /** False if the group is one key with too few segments. */
  #isFolder = false;

  constructor(options: {
    readonly prefix: string;
    /** How many "/"-separated segments after the prefix name a group; at least 1. */
    readonly depth: number;
    readonly rowsMax: number;
  }) {
    this.#prefix = options.prefix;
    this.#depth = options.depth;
    this.#groups = new TopRows(options.rowsMax, (sums) => sums.liveBytes + sums.historyBytes);
    this.#largest = new TopRows(options.rowsMax, (sums) => sums.liveBytes);
    this.#rewritten = new TopRows(options.rowsMax, (sums) => sums.revisions - 1);
  }

  /** @param sizes `liveBytes` is 0 for a deleted key */
  add(key: string, sizes: Readonly<Omit<Sums, "keys">>): void {
    const sums = this.#key;
    sums.keys = sizes.liveBytes > 0 ? 1 : 0;
    sums.liveBytes = sizes.liveBytes;
    sums.historyBytes = sizes.historyBytes;
    sums.revisions = sizes.revisions;
    // Several times as fast as `startsWith`.
    if (!this.#isFolder || key.slice(0, this.#groupName.length) !== this.#groupName) {
      this.#endGroup();
      const length = this.#folderLength(key);
      this.#isFolder = length > 0;
      this.#groupName = length > 0 ? key.slice(0, length) : key;
    }
    addSums(this.#group, sums, 1);
    this.#largest.offer(key, sums);
    this.#rewritten.offer(key, sums);
  }

  end(): Usage {
    this.#endGroup();
    const prefixes = this.#groups.rows();
    const others = { ...this.#total };
    for (const row of prefixes) addSums(others, row, -1);
    return {
      total: rowOf(this.#prefix, this.#total),
      prefixes,
      others: rowOf("", others),
      largestKeys: this.#largest.rows(),
      mostRewrittenKeys: this.#rewritten.rows(),
    };
  }

  /** 0 if the key has fewer than `depth` separators after the prefix. */
  #folderLength(key: string): number {
    let end = this.#prefix.length;
    // Otherwise all of "/registry/..." would be one group, "/".
    if (key[end] === "/" && key[end - 1] !== "/") end++;
    for (let depth = 0; depth < this.#depth; depth++) {
      end = key.indexOf("/", end) + 1;
      if (end === 0) break;
    }
    return end;
  }

  #endGroup(): void {
    this.#groups.offer(this.#groupName, this.#group);
    addSums(this.#total, this.#group, 1);
    this.#group = noSums();
  }
}

/** The rows with the highest scores above 0. In a tie, the first is kept. */
class TopRows {
  readonly #rowsMax: number;
  readonly #score: (sums: Sums) => number;
  readonly #rows: PrefixUsage[] = [];
  #threshold = 0;

  constructor(rowsMax: number, score: (sums: Sums) => number) {
    this.#rowsMax = rowsMax;
    this.#score = score;
  }

  offer(name: string, sums: Sums): void {
    if (this.#score(sums) <= this.#threshold) return;
    this.#rows.push(rowOf(name, sums));
    if (this.#rows.length >= 2 * this.#rowsMax) this.#trim();
  }

  rows(): PrefixUsage[] {
    this.#trim();
    return this.#rows;
  }

  #trim(): void {
    this.#rows.sort((left, right) => this.#score(right) - this.#score(left)).splice(this.#rowsMax);
    const last = this.#rows[this.#rowsMax - 1];
    if (last !== undefined) this.#threshold = this.#score(last);
  }
}

function rowOf(name: string, sums: Sums): PrefixUsage {
  const prefix = new Uint8Array(Math.min(name.length, NAME_BYTES_MAX));
  for (let i = 0; i < prefix.length; i++) prefix[i] = name.charCodeAt(i);
  return { prefix, ...sums, truncated: name.length > NAME_BYTES_MAX };
}

function noSums(): Sums {
  return { keys: 0, liveBytes: 0, historyBytes: 0, revisions: 0 };
}

function addSums(into: Sums, sums: Sums, sign: 1 | -1): void {
  into.keys += sign * sums.keys;
  into.liveBytes += sign * sums.liveBytes;
  into.historyBytes += sign * sums.historyBytes;
  into.revisions += sign * sums.revisions;
}
