import { computed, type ReadonlySignal, type Signal, signal } from "@preact/signals";
import type { Bytes } from "../api/bytes.ts";
import { type CallError, Code, callErrorOf } from "../api/call-error.ts";
import { keyText } from "../api/key-text.ts";
import type { KeyRange, Store } from "../api/store.ts";
import { type Entry, folderOf, LevelScan, rangesWithin } from "./level-scan.ts";

/** A line of the tree. `id` is unique among the lines. */
export type Row = {
  readonly id: string;
  readonly depth: number;
  /** Position among the entries of its level, from 1 on. */
  readonly position: number;
  /** The prefix of its level. */
  readonly folder: Bytes;
} & (
  | { readonly kind: "folder"; readonly prefix: Bytes; readonly label: string; isOpen: boolean }
  | { readonly kind: "key"; readonly key: Bytes; readonly label: string }
  | { readonly kind: "more" | "loading"; readonly branch: Branch }
  | { readonly kind: "failed"; readonly branch: Branch; readonly error: CallError }
) & { readonly count?: number };

/** What is known of one level. */
interface Branch {
  readonly prefix: Bytes;
  readonly entries: Signal<readonly Entry[]>;
  readonly state: Signal<"idle" | "loading" | "over" | CallError>;
  /** One for each range that has not been read whole, in the order of their keys. */
  readonly scans: LevelScan[];
}

export interface TreeOptions {
  readonly separator: Bytes;
  /** 0: the newest. */
  readonly revision: number;
  /** The folder at which the tree begins. */
  readonly prefix: Bytes;
  /** What all keys to show begin with. */
  readonly typed: Bytes;
  /** The keys to show, sorted and disjoint; more than one for a user who may read only parts. */
  readonly ranges: readonly KeyRange[];
}

/** Entries that are read at once; a button brings the next. */
export const PAGE_ENTRIES = 200;

/**
 * A cluster's keys as folders, each loaded when it is opened. Memory holds only what was opened,
 * however many keys there are.
 */
export class KeyTree {
  readonly options: TreeOptions;
  readonly rows: ReadonlySignal<readonly Row[]>;
  readonly #store: Store;
  readonly #root: Branch;
  readonly #opened = signal<ReadonlyMap<Bytes, Branch>>(new Map());
  readonly #aborter = new AbortController();

  constructor(store: Store, options: TreeOptions) {
    this.#store = store;
    this.options = options;
    this.#root = this.#branch(options.prefix);
    this.rows = computed(() => {
      const rows: Row[] = [];
      this.#addRows(this.#root, 1, rows);
      return rows;
    });
  }

  /**
   * Reads the first entries, and opens the folders that are open in `shown`. If both trees show the
   * same keys, each level is read as far as it was there, so that the user's place remains.
   */
  async start(shown: KeyTree): Promise<void> {
    const isSame = JSON.stringify(shown.options) === JSON.stringify(this.options);
    const extentOf = ({ entries }: Branch) =>
      Math.max(PAGE_ENTRIES, isSame ? entries.peek().length : 0);
    const hasSameFolders = shown.options.separator === this.options.separator;
    const opened = hasSameFolders ? [...shown.#opened.peek().values()] : [];
    await Promise.all([
      this.more(this.#root, extentOf(shown.#root)),
      ...opened.map((branch) => this.open(branch.prefix, extentOf(branch))),
    ]);
  }

  /** Whether the cluster lets the user read nothing of this. */
  get isDenied(): boolean {
    const state = this.#root.state.value;
    return typeof state !== "string" && state.code === Code.permissionDenied;
  }

  get isEmpty(): boolean {
    return this.#root.entries.value.length === 0;
  }

  /** Ends what is still being read. */
  stop(): void {
    this.#aborter.abort();
  }

  isOpen(prefix: Bytes): boolean {
    return this.#opened.value.has(prefix);
  }

  async open(prefix: Bytes, entriesMin = PAGE_ENTRIES): Promise<void> {
    if (this.isOpen(prefix) || !prefix.startsWith(this.options.prefix)) return;
    const branch = this.#branch(prefix);
    if (branch.scans.length === 0) return;
    this.#opened.value = new Map(this.#opened.value).set(prefix, branch);
    await this.more(branch, entriesMin);
  }

  /** Opens the folders that lead to a key. */
  reveal(key: Bytes): void {
    const { separator } = this.options;
    let prefix = key.startsWith(this.options.prefix) ? folderOf(key, this.options) : undefined;
    while (prefix !== undefined) {
      void this.open(prefix);
      prefix = folderOf(key, { prefix, separator });
    }
  }

  close(prefix: Bytes): void {
    const opened = new Map(this.#opened.value);
    opened.delete(prefix);
    this.#opened.value = opened;
  }

  /** Reads the next entries of a level; those that are found show at once. */
  async more(branch: Branch, entriesMin = PAGE_ENTRIES): Promise<void> {
    if (branch.state.value === "loading") return;
    branch.state.value = "loading";
    const { scans, entries } = branch;
    const { revision } = this.options;
    const wanted = entries.value.length + entriesMin;
    try {
      for (let scan = scans[0]; scan && entries.value.length < wanted; scan = scans[0]) {
        const { keys, countOf } = scan.step();
        const response = await this.#store.keys(keys, {
          revision,
          signal: this.#aborter.signal,
          ...(countOf === undefined ? {} : { countOf }),
        });
        const found = scan.take(response, response.count);
        if (found.length > 0) entries.value = joined(entries.value, found);
        if (scan.isOver) scans.shift();
      }
      branch.state.value = scans.length === 0 ? "over" : "idle";
    } catch (error) {
      branch.state.value = callErrorOf(error);
    }
  }

  #branch(prefix: Bytes): Branch {
    const { separator, ranges } = this.options;
    const scans = rangesWithin(ranges, prefix).map(
      (range) => new LevelScan({ ...range, prefix, separator }),
    );
    return {
      prefix,
      scans,
      entries: signal([]),
      state: signal(scans.length > 0 ? "idle" : "over"),
    };
  }

  #addRows(branch: Branch, depth: number, rows: Row[]): void {
    // Only what is below another folder is named without it.
    const folder = branch.prefix;
    const cut = depth === 1 ? 0 : folder.length;
    for (const [i, entry] of branch.entries.value.entries()) {
      const place = { depth, folder, position: i + 1 };
      if (entry.kind === "key") {
        const { key } = entry.kv;
        rows.push({ kind: "key", id: `k${key}`, key, label: keyText(key.slice(cut)), ...place });
        continue;
      }
      const { prefix, count } = entry;
      const below = this.#opened.value.get(prefix);
      const label = keyText(prefix.slice(cut));
      const isOpen = below !== undefined;
      rows.push({ kind: "folder", id: `f${prefix}`, prefix, label, count, isOpen, ...place });
      if (below !== undefined) this.#addRows(below, depth + 1, rows);
    }
    const state = branch.state.value;
    const last = { branch, depth, folder, position: branch.entries.value.length + 1 };
    const id = `-${depth}${folder}`;
    if (state === "idle") rows.push({ kind: "more", id, ...last });
    else if (state === "loading") rows.push({ kind: "loading", id, ...last });
    else if (state !== "over") rows.push({ kind: "failed", id, error: state, ...last });
  }
}

/** A folder that spans two ranges is the last entry of one and the first of the next. */
function joined(entries: readonly Entry[], found: readonly Entry[]): Entry[] {
  const [last, first] = [entries.at(-1), found[0]];
  if (last?.kind !== "folder" || first?.kind !== "folder" || last.prefix !== first.prefix) {
    return [...entries, ...found];
  }
  return [...entries.slice(0, -1), { ...last, count: last.count + first.count }, ...found.slice(1)];
}
