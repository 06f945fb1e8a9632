import { computed, type ReadonlySignal, type Signal, signal } from "@preact/signals";
import { type Bytes, NO_END } from "../api/bytes.js";
import { type CallError, Code, callErrorOf } from "../api/call-error.js";
import { keyText } from "../api/key-text.js";
import type { Store } from "../api/store.js";
import { type Entry, folderOf, type Level, LevelScan, within } from "./level-scan.js";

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
  readonly level: Level;
  readonly entries: Signal<readonly Entry[]>;
  readonly state: Signal<"idle" | "loading" | "over" | CallError>;
  scan: LevelScan;
}

export interface TreeOptions {
  readonly separator: Bytes;
  /** 0: the newest. */
  readonly revision: number;
  /** Where the tree begins; more than one for a user who may read only parts. */
  readonly roots: readonly Omit<Level, "separator">[];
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
  readonly #roots: readonly Branch[];
  readonly #opened = signal<ReadonlyMap<Bytes, Branch>>(new Map());
  readonly #aborter = new AbortController();

  constructor(store: Store, options: TreeOptions) {
    this.#store = store;
    this.options = options;
    this.#roots = options.roots.map((root) => this.#branch(root));
    this.rows = computed(() => {
      const rows: Row[] = [];
      for (const root of this.#roots) this.#addRows(root, 1, rows);
      return rows;
    });
  }

  /** Reads the first entries. */
  async start(): Promise<void> {
    await Promise.all(this.#roots.map((root) => this.more(root)));
  }

  /** Whether the cluster lets the user read nothing of this. */
  get isDenied(): boolean {
    return this.#roots.some(({ state }) => {
      const { value } = state;
      return typeof value !== "string" && value.code === Code.permissionDenied;
    });
  }

  get isEmpty(): boolean {
    return this.#roots.every(({ entries }) => entries.value.length === 0);
  }

  /** Ends what is still being read. */
  stop(): void {
    this.#aborter.abort();
  }

  isOpen(prefix: Bytes): boolean {
    return this.#opened.value.has(prefix);
  }

  /** Outer ones first, so that they can be opened again in this order. */
  openPrefixes(): Bytes[] {
    return [...this.#opened.peek().keys()].sort();
  }

  async open(prefix: Bytes): Promise<void> {
    if (this.isOpen(prefix)) return;
    const range = this.#roots
      .filter(({ level }) => prefix.startsWith(level.prefix))
      .map(({ level }) => within(level, prefix))
      .find(({ start, end }) => end === NO_END || start < end);
    if (range === undefined) return;
    const branch = this.#branch({ prefix, ...range });
    this.#opened.value = new Map(this.#opened.value).set(prefix, branch);
    await this.more(branch);
  }

  /** Opens the folders that lead to a key. */
  reveal(key: Bytes): void {
    const { separator } = this.options;
    const root = this.#roots.find(({ level }) => key.startsWith(level.prefix));
    let prefix = root === undefined ? undefined : folderOf(key, root.level);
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
    const { scan } = branch;
    const { revision } = this.options;
    const wanted = branch.entries.value.length + entriesMin;
    try {
      while (!scan.isOver && branch.entries.value.length < wanted) {
        const { keys, countOf } = scan.step();
        const answer = await this.#store.keys(keys, {
          revision,
          signal: this.#aborter.signal,
          ...(countOf === undefined ? {} : { countOf }),
        });
        const found = scan.take(answer, answer.count);
        if (found.length > 0) branch.entries.value = [...branch.entries.value, ...found];
      }
      branch.state.value = scan.isOver ? "over" : "idle";
    } catch (error) {
      branch.state.value = callErrorOf(error);
    }
  }

  #branch(root: Omit<Level, "separator">): Branch {
    const level = { ...root, separator: this.options.separator };
    return { level, entries: signal([]), state: signal("idle"), scan: new LevelScan(level) };
  }

  #addRows(branch: Branch, depth: number, rows: Row[]): void {
    // Only what is below another folder is named without it.
    const folder = branch.level.prefix;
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
    const id = `-${depth}${branch.level.start}`;
    if (state === "idle") rows.push({ kind: "more", id, ...last });
    else if (state === "loading") rows.push({ kind: "loading", id, ...last });
    else if (state !== "over") rows.push({ kind: "failed", id, error: state, ...last });
  }
}
