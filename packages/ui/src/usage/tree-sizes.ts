import { signal } from "@preact/signals";
import type { Bytes } from "../api/bytes.ts";
import { type CallError, callErrorOf } from "../api/call-error.ts";
import type { Diagnostics, PrefixUsage } from "../api/diagnostics.ts";

/** In a folder with more entries, only the largest show a size. */
const ENTRIES_MAX = 1_000;

/**
 * The sizes beside the tree's rows. Each folder costs the member a scan of its keys' index, so it
 * is read once, and one folder at a time.
 */
export class TreeSizes {
  readonly error = signal<CallError | undefined>(undefined);
  readonly #diagnostics: Pick<Diagnostics, "isAvailable" | "usage">;
  /** Folder -> the prefixes and keys directly below it. */
  readonly #folders = signal<ReadonlyMap<Bytes, ReadonlyMap<Bytes, PrefixUsage>>>(new Map());
  readonly #requested = new Set<Bytes>();
  #aborter = new AbortController();
  #queue = Promise.resolve();

  constructor(diagnostics: Pick<Diagnostics, "isAvailable" | "usage">) {
    this.#diagnostics = diagnostics;
  }

  of(entry: { readonly folder: Bytes; readonly name: Bytes }): PrefixUsage | undefined {
    return this.#folders.value.get(entry.folder)?.get(entry.name);
  }

  /** Reads the folders that have not been read since `expire`. */
  load(folders: Iterable<Bytes>): Promise<void> {
    const { signal } = this.#aborter;
    for (const folder of folders) {
      if (this.#requested.has(folder)) continue;
      this.#requested.add(folder);
      this.#queue = this.#queue.then(() => this.#read(folder, signal));
    }
    return this.#queue;
  }

  /** The known sizes stay on show until `load` replaces them. */
  expire(): void {
    this.#aborter.abort();
    this.#aborter = new AbortController();
    this.#requested.clear();
    this.error.value = undefined;
  }

  async #read(folder: Bytes, signal: AbortSignal): Promise<void> {
    try {
      if (signal.aborted || !(await this.#diagnostics.isAvailable())) return;
      const options = { signal, neverPrompts: true };
      const { prefixes } = await this.#diagnostics.usage(folder, ENTRIES_MAX, options);
      // A deleted key has no row, and its size would be wrong once it is back.
      const live = prefixes.filter(({ keys }) => keys > 0);
      const entries = new Map(live.map((usage) => [usage.prefix, usage]));
      this.#folders.value = new Map(this.#folders.peek()).set(folder, entries);
    } catch (error) {
      if (signal.aborted) return;
      this.error.value = callErrorOf(error);
      this.#folders.value = new Map(this.#folders.peek()).set(folder, new Map());
    }
  }
}
