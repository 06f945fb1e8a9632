import { signal } from "@preact/signals";
import { type CallError, callErrorOf } from "../api/call-error.js";
import type { KeyValue, Store } from "../api/store.js";
import type { DeletionSearch } from "./deletion-search.js";

/** Lines read per step. Each takes its own request, as a line tells where to find the next. */
export const STEP_LINES = 10;

/** What happened to a key at a revision. */
export type HistoryLine =
  | { readonly kind: "version"; readonly revision: number; readonly version: KeyValue }
  | { readonly kind: "deleted"; readonly revision: number };

/** Why there is nothing older. */
export type HistoryEnd =
  | { readonly kind: "created" }
  /** The compaction's revision is undefined where no answer has named it. */
  | { readonly kind: "compacted"; readonly revision: number | undefined };

export interface VersionWalkOptions {
  readonly store: Pick<Store, "get">;
  readonly deletions: Pick<DeletionSearch, "before">;
  readonly newest: KeyValue;
}

/**
 * The history of a key, newest first. Each previous version is found by reading the key one
 * revision earlier. The walk continues past the key's creation only on request: the search for an
 * earlier deletion may read all changes since the last compaction, and etcd accepts no writes
 * meanwhile.
 */
export class VersionWalk {
  readonly lines = signal<readonly HistoryLine[]>([]);
  /** Undefined: there may be older lines. */
  readonly end = signal<HistoryEnd | undefined>(undefined);
  readonly isReading = signal(false);
  readonly error = signal<CallError | undefined>(undefined);
  readonly #options: VersionWalkOptions;
  readonly #aborter = new AbortController();
  #oldest: KeyValue;

  constructor(options: VersionWalkOptions) {
    this.#options = options;
    this.#oldest = options.newest;
    this.#add(options.newest);
  }

  /** The oldest version that is known, when the key was created with it. */
  get creation(): KeyValue | undefined {
    const isLast = this.lines.value.at(-1)?.kind === "version";
    return isLast && this.#oldest.version === 1 ? this.#oldest : undefined;
  }

  /** Reads the first lines, back to the creation at most. */
  start(): Promise<void> {
    return this.#read(() => this.creation === undefined);
  }

  /** Reads some more lines, also those before a creation. */
  more(): Promise<void> {
    return this.#read(() => true);
  }

  stop(): void {
    this.#aborter.abort();
  }

  async #read(mayGoOn: () => boolean): Promise<void> {
    if (this.isReading.value) return;
    this.isReading.value = true;
    this.error.value = undefined;
    try {
      for (let i = 0; i < STEP_LINES && this.end.value === undefined && mayGoOn(); i++) {
        if (this.creation === undefined) await this.#readOlder();
        else await this.#findDeletion(this.creation);
      }
    } catch (error) {
      const failure = callErrorOf(error);
      if (/compacted/.test(failure.message)) {
        this.end.value = { kind: "compacted", revision: undefined };
      } else this.error.value = failure;
    } finally {
      this.isReading.value = false;
    }
  }

  async #readOlder(): Promise<void> {
    const { signal } = this.#aborter;
    const before = this.lines.value.at(-1)!.revision - 1;
    const older = await this.#options.store.get(this.#oldest.key, before, { signal });
    if (older === undefined) this.end.value = { kind: "created" };
    else this.#add(older);
  }

  async #findDeletion({ createRevision }: KeyValue): Promise<void> {
    const { signal } = this.#aborter;
    const found = await this.#options.deletions.before(createRevision, signal);
    const { revision, compactedRevision } = found;
    if (revision !== undefined) {
      this.lines.value = [...this.lines.value, { kind: "deleted", revision }];
    } else if (compactedRevision > 0) {
      this.end.value = { kind: "compacted", revision: compactedRevision };
    } else this.end.value = { kind: "created" };
  }

  #add(version: KeyValue): void {
    this.#oldest = version;
    const line = { kind: "version", revision: version.modRevision, version } as const;
    this.lines.value = [...this.lines.value, line];
  }
}
