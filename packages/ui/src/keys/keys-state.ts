import type { Clock, Timer } from "@kvorum/base";
import { computed, type Signal, signal } from "@preact/signals";
import { prefixOfRange } from "../access/permission-range.ts";
import { type Bytes, bytesOfText, NO_END } from "../api/bytes.ts";
import { CallError, Code } from "../api/call-error.ts";
import type { Diagnostics } from "../api/diagnostics.ts";
import type { GuardedWrites } from "../api/guarded-writes.ts";
import { bytesOfKeyText } from "../api/key-text.ts";
import type { KeyRange, KeyValue, Store } from "../api/store.ts";
import { parseInteger } from "../parts/number-text.ts";
import { KeySearch } from "../search/key-search.ts";
import { TreeSizes } from "../usage/tree-sizes.ts";
import type { Draft } from "./draft.ts";
import { Drafts } from "./drafts.ts";
import { KeyTree, type TreeOptions } from "./key-tree.ts";
import { commonLength, rangesWithin } from "./level-scan.ts";

const TYPING_PAUSE_MS = 150;
/** Half the rate of the clock from which a restore takes its revision. Writes are slower. */
const LEAP_REVISIONS_PER_MS = 50;
const LEAP_REVISIONS_MIN = 100_000;
const ALL_KEYS: KeyRange = { start: "\0", end: NO_END };

export interface KeysStateOptions {
  readonly clock: Clock;
  readonly store: Store;
  readonly writes: GuardedWrites;
  readonly diagnostics: Diagnostics;
  readonly hasLease: (id: string) => Promise<boolean>;
  /** What the user may read; undefined: everything, or nobody knows. */
  readonly readable: () => Promise<readonly KeyRange[] | undefined>;
}

/** A version of a key; undefined: there was no such key; "nothing": the user has not looked. */
export type Seen = KeyValue | undefined | "nothing";

export interface BringBackOptions {
  /** The version that the user has last seen as the newest, and saving replaces no other. */
  readonly seen: Seen;
  /** A draft that the user has agreed to lose. */
  readonly givenUp?: Draft | undefined;
}

/** The state of the Keys screen, kept while another screen is open. */
export class KeysState {
  readonly search = signal("");
  readonly separator = signal("/");
  /** Digits of the revision that the tree is read at; empty: the newest. */
  readonly revision = signal("");
  readonly tree: Signal<KeyTree>;
  /** Whether another tree is about to take its place. */
  readonly isReading = signal(false);
  readonly drafts: Drafts;
  /** Deletes that failed after their question had gone, until the user dismisses them. */
  readonly failedDeletes = signal<readonly { readonly key: Bytes; why(): string }[]>([]);
  readonly sizes: TreeSizes;
  /** The search by part of a key, while its results are shown in place of the tree. */
  readonly partSearch = signal<KeySearch | undefined>(undefined);
  /** The folder of the tree's current row. */
  readonly folder = signal<Bytes>("");
  /** 0 is the newest. Undefined: what was typed is no revision, and nothing is read. */
  readonly atRevision = computed(() => parseInteger(this.revision.value));
  /** When the reading of the tree began, since 1970. */
  readonly readAtMs = signal<number | undefined>(undefined);
  /** Counts the user's requests to read the open key and its versions again. */
  readonly refreshes = signal(0);
  /** The cluster's revision before and after its last leap, until the user's next refresh. */
  readonly leap = signal<{ readonly from: number; readonly to: number } | undefined>(undefined);
  /** The key that was open last, which the link to this screen leads back to. */
  readonly openKey = signal<Bytes | undefined>(undefined);
  /** Where the user has left the list. */
  readonly listPlace = { scrollTop: 0, rowId: "" };
  readonly #clock: Clock;
  readonly #store: Store;
  readonly #readable: KeysStateOptions["readable"];
  readonly #hasLease: KeysStateOptions["hasLease"];
  readonly #changes = signal<ReadonlyMap<Bytes, number>>(new Map());
  #polled: { readonly revision: number; readonly atMs: number } | undefined;
  #typing: Timer | undefined;
  /** The tree that is read at the moment, or was last. */
  #coming: KeyTree | undefined;
  /** The search that was started last, which may not be on show yet. */
  #comingSearch: KeySearch | undefined;
  /** What the user may read; undefined: all, as far as is known. */
  #allowed: readonly KeyRange[] | undefined;

  constructor(options: KeysStateOptions) {
    this.#clock = options.clock;
    this.#store = options.store;
    this.#readable = options.readable;
    this.#hasLease = options.hasLease;
    this.sizes = new TreeSizes(options.diagnostics);
    this.drafts = new Drafts(options.writes);
    this.tree = signal(new KeyTree(this.#store, this.#options(0)));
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
   * @returns the changed draft that is in the way, if there is one; then nothing is begun
   */
  async bringBack(old: KeyValue, { seen, givenUp }: BringBackOptions): Promise<Draft | undefined> {
    const id = old.lease;
    const lease = id === "0" ? undefined : { id, hasEnded: !(await this.#hasLease(id)) };
    const isUnseen = seen === "nothing";
    const newest = isUnseen ? await this.#store.get(old.key, 0) : seen;
    const draft = this.drafts.of(old.key);
    if (draft !== givenUp && draft?.isChanged.peek()) return draft;
    this.drafts.bringBack(old, { seen: newest, lease, isUnseen });
    if (this.atRevision.peek() !== 0) {
      this.revision.value = "";
      void this.refreshList();
    }
    return undefined;
  }

  /** Says that a key may have changed, so that the tree and its pane are read anew. */
  noteChange(key: Bytes): void {
    this.#changes.value = new Map(this.#changes.peek()).set(key, this.changesOf(key) + 1);
    void this.refreshList();
  }

  /** Reads everything anew if the polled revision has fallen or leapt, as it does in a restore. */
  noteRevision(to: number): void {
    const nowMs = this.#clock.wallMs();
    const { revision: from = to, atMs = nowMs } = this.#polled ?? {};
    this.#polled = { revision: to, atMs: nowMs };
    const writtenMax = Math.max(LEAP_REVISIONS_MIN, (nowMs - atMs) * LEAP_REVISIONS_PER_MS);
    if (to >= from && to <= from + writtenMax) return;
    void this.refresh();
    this.leap.value = { from, to };
  }

  /** Reads anew all that the screen shows. */
  refresh(): Promise<void> {
    this.leap.value = undefined;
    this.refreshes.value++;
    return this.refreshList();
  }

  /** Reads the user's permissions anew, and then the tree, its sizes and the search results. */
  async refreshList(): Promise<void> {
    if (this.#allowed !== undefined) {
      this.isReading.value = true;
      this.#allowed = await this.#readAllowed();
    }
    this.sizes.expire();
    this.reload();
    if (this.partSearch.peek() !== undefined) await this.searchAnywhere();
  }

  /**
   * Searches for the typed text anywhere in a key. Results that are on show stay until the new ones
   * reach as far, so that the user's place remains.
   */
  async searchAnywhere(): Promise<void> {
    const shown = this.partSearch.peek();
    this.#comingSearch?.stop();
    const revision = this.atRevision.peek();
    if (revision === undefined) return;
    const allowed = this.#allowed;
    const search = new KeySearch({
      store: this.#store,
      part: bytesOfKeyText(this.search.peek()),
      ranges: allowed ?? [ALL_KEYS],
      revision,
    });
    this.#comingSearch = search;
    if (shown?.part === search.part) await search.catchUp(shown);
    else {
      this.partSearch.value = search;
      await search.run();
    }
    if (this.#comingSearch !== search) return;
    shown?.stop();
    this.partSearch.value = search;
    const state = search.state.peek();
    const isDenied = state instanceof CallError && state.code === Code.permissionDenied;
    if (!isDenied || allowed !== undefined || !(await this.#limit())) return;
    if (this.#comingSearch === search) await this.searchAnywhere();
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
    const revision = this.atRevision.peek();
    if (revision === undefined) return;
    const shown = this.tree.peek();
    const startMs = this.#clock.wallMs();
    this.#coming?.stop();
    const tree = new KeyTree(this.#store, this.#options(revision));
    this.#coming = tree;
    const ready = tree.start(shown);
    if (shown.isEmpty) this.#show(tree);
    this.isReading.value = true;
    void ready.then(async () => {
      if (this.#coming !== tree) return;
      this.isReading.value = false;
      this.readAtMs.value = startMs;
      this.#show(tree);
      if (!tree.isDenied || this.#allowed !== undefined) return;
      if ((await this.#limit()) && this.#coming === tree) this.reload();
    });
  };

  #endSearch(): void {
    this.partSearch.peek()?.stop();
    this.#comingSearch?.stop();
    this.#comingSearch = undefined;
    this.partSearch.value = undefined;
  }

  #show(tree: KeyTree): void {
    const shown = this.tree.peek();
    if (shown === tree) return;
    shown.stop();
    this.tree.value = tree;
  }

  /** After a denied read. @returns whether further reads are limited to what the user may read */
  async #limit(): Promise<boolean> {
    this.#allowed = await this.#readAllowed();
    return this.#allowed !== undefined;
  }

  /** If no range is known, all keys are asked for, and the tree shows the cluster's refusal. */
  async #readAllowed(): Promise<readonly KeyRange[] | undefined> {
    const allowed = await this.#readable().catch(() => undefined);
    return allowed?.length === 0 ? undefined : allowed;
  }

  #options(revision: number): TreeOptions {
    const separator = bytesOfText(this.separator.peek());
    const typed = bytesOfKeyText(this.search.peek());
    const ranges = rangesWithin(this.#allowed ?? [ALL_KEYS], typed);
    // The tree begins at the last folder that all its keys share.
    const [first = "", ...others] = ranges.map(prefixOfRange);
    const common = others.reduce((a, b) => a.slice(0, commonLength(a, b)), first);
    const prefix = this.folderOf(common.length > typed.length ? common : typed);
    return { separator, revision, prefix, typed, ranges };
  }
}
