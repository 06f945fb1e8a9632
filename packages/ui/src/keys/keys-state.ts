import type { Clock, Timer } from "@kvorum/base";
import { computed, type Signal, signal } from "@preact/signals";
import { prefixOfRange } from "../access/permission-range.js";
import { type Bytes, bytesOfText, NO_END, prefixEnd } from "../api/bytes.js";
import type { Diagnostics } from "../api/diagnostics.js";
import type { GuardedWrites } from "../api/guarded-writes.js";
import { bytesOfKeyText } from "../api/key-text.js";
import type { KeyRange, KeyValue, Store } from "../api/store.js";
import { parseInteger } from "../parts/number-text.js";
import { KeySearch } from "../search/key-search.js";
import { TreeSizes } from "../usage/tree-sizes.js";
import type { Draft } from "./draft.js";
import { Drafts } from "./drafts.js";
import { KeyTree, type TreeOptions } from "./key-tree.js";

const TYPING_PAUSE_MS = 150;
const ALL_KEYS: KeyRange = { start: "\0", end: NO_END };

export interface KeysStateOptions {
  readonly clock: Clock;
  readonly store: Store;
  readonly writes: GuardedWrites;
  readonly diagnostics: Diagnostics;
  /** What the user may read; undefined: everything, or nobody knows. */
  readonly readable: () => Promise<readonly KeyRange[] | undefined>;
}

/** The state of the Keys page, kept while another page is open. */
export class KeysState {
  readonly search = signal("");
  readonly separator = signal("/");
  /** Digits of the revision that the tree is read at; empty: the newest. */
  readonly revision = signal("");
  readonly tree: Signal<KeyTree>;
  /** Whether another tree is about to take its place. */
  readonly isReading = signal(false);
  readonly drafts: Drafts;
  readonly sizes: TreeSizes;
  /** The search by part of a key, while its results are shown in place of the tree. */
  readonly partSearch = signal<KeySearch | undefined>(undefined);
  /** The folder of the tree's current row. */
  readonly folder = signal<Bytes>("");
  /** 0 is the newest, also for what is no number. */
  readonly atRevision = computed(() => parseInteger(this.revision.value) ?? 0);
  readonly #clock: Clock;
  readonly #store: Store;
  readonly #readable: KeysStateOptions["readable"];
  readonly #changes = signal<ReadonlyMap<Bytes, number>>(new Map());
  #typing: Timer | undefined;
  /** The tree that is read at the moment, or was last. */
  #coming: KeyTree | undefined;
  /** What the user may read; undefined: all, as far as is known. */
  #allowed: readonly KeyRange[] | undefined;

  constructor(options: KeysStateOptions) {
    this.#clock = options.clock;
    this.#store = options.store;
    this.#readable = options.readable;
    this.sizes = new TreeSizes(options.diagnostics);
    this.drafts = new Drafts(options.writes);
    this.tree = signal(new KeyTree(this.#store, this.#options()));
  }

  /** Begins a new key in the folder of another one, or with what is searched for. */
  createBeside(key: Bytes | undefined): void {
    this.drafts.create(key === undefined ? bytesOfKeyText(this.search.peek()) : this.folderOf(key));
  }

  /** The key up to its last separator; empty if it has none. */
  folderOf(key: Bytes): Bytes {
    const separator = bytesOfText(this.separator.peek());
    const at = separator === "" ? -1 : key.lastIndexOf(separator);
    return at < 0 ? "" : key.slice(0, at + separator.length);
  }

  /**
   * Begins a change that makes an old version of a key the newest.
   * @param givenUp a draft that the user has agreed to lose
   * @returns the changed draft that is in the way, if there is one; then nothing is begun
   */
  async bringBack(old: KeyValue, givenUp?: Draft): Promise<Draft | undefined> {
    const current = await this.#store.get(old.key);
    const draft = this.drafts.of(old.key);
    if (draft !== givenUp && draft?.isChanged.peek()) return draft;
    if (current === undefined) this.drafts.revive(old);
    else this.drafts.change(current, old.value);
    if (this.atRevision.peek() !== 0) {
      this.revision.value = "";
      this.reload();
    }
    return undefined;
  }

  /** Says that a key may have changed, so that the tree and its pane are read anew. */
  noteChange(key: Bytes): void {
    this.#changes.value = new Map(this.#changes.peek()).set(key, this.changesOf(key) + 1);
    this.refresh();
  }

  /** Reads the tree and its sizes anew. */
  refresh(): void {
    this.sizes.expire();
    this.reload();
  }

  /** Searches for the typed text anywhere in a key. */
  searchAnywhere(): void {
    this.#endSearch();
    const search = new KeySearch({
      store: this.#store,
      part: bytesOfKeyText(this.search.peek()),
      ranges: this.#allowed ?? [ALL_KEYS],
      revision: this.atRevision.peek(),
    });
    this.partSearch.value = search;
    void search.run();
  }

  /** How often `noteChange` was called for a key. What was read at a lower count is stale. */
  changesOf(key: Bytes): number {
    return this.#changes.value.get(key) ?? 0;
  }

  /** Reads the tree anew once nothing more is typed for a moment. */
  readonly reloadSoon = (): void => {
    this.#endSearch();
    this.#typing?.clear();
    this.#typing = this.#clock.after(TYPING_PAUSE_MS, this.reload);
  };

  /**
   * Reads the tree anew as the fields say, with the same folders open. What is shown stays until the
   * new one can take its place.
   */
  readonly reload = (): void => {
    const shown = this.tree.peek();
    this.#coming?.stop();
    const tree = new KeyTree(this.#store, this.#options());
    this.#coming = tree;
    const isSameTree = shown.options.separator === tree.options.separator;
    const opened = isSameTree ? shown.openPrefixes() : [];
    const ready = Promise.all([tree.start(), ...opened.map((prefix) => tree.open(prefix))]);
    if (shown.isEmpty) this.#show(tree);
    this.isReading.value = true;
    void ready.then(() => {
      if (this.#coming !== tree) return;
      this.isReading.value = false;
      this.#show(tree);
      void this.#limitIfDenied(tree);
    });
  };

  #endSearch(): void {
    this.partSearch.peek()?.stop();
    this.partSearch.value = undefined;
  }

  #show(tree: KeyTree): void {
    const shown = this.tree.peek();
    if (shown === tree) return;
    shown.stop();
    this.tree.value = tree;
  }

  /** If the user may not read everything, limits the tree to the ranges that they may read. */
  async #limitIfDenied(tree: KeyTree): Promise<void> {
    if (this.#allowed !== undefined || !tree.isDenied) return;
    const allowed = await this.#readable().catch(() => undefined);
    if (allowed === undefined || allowed.length === 0 || this.tree.peek() !== tree) return;
    this.#allowed = allowed;
    this.reload();
  }

  #options(): TreeOptions {
    const separator = bytesOfText(this.separator.peek());
    const typed = bytesOfKeyText(this.search.peek());
    const ranges = this.#allowed ?? [ALL_KEYS];
    return {
      separator,
      revision: this.atRevision.peek(),
      roots: ranges.flatMap((range) => rootOf(range, typed, separator)),
    };
  }
}

/** The part of a range that begins with what was typed, split where its last folder ends. */
function rootOf(range: KeyRange, typed: Bytes, separator: Bytes): TreeOptions["roots"] {
  const start = typed > range.start ? typed : range.start;
  const typedEnd = typed === "" ? NO_END : prefixEnd(typed);
  const end =
    range.end === NO_END || (typedEnd !== NO_END && typedEnd < range.end) ? typedEnd : range.end;
  if (end !== NO_END && start >= end) return [];
  const common = prefixOfRange(range);
  const known = common.length > typed.length ? common : typed;
  const at = separator === "" ? -1 : known.lastIndexOf(separator);
  return [{ prefix: at < 0 ? "" : known.slice(0, at + separator.length), start, end }];
}
