import { signal } from "@preact/signals";
import type { Bytes } from "../api/bytes.ts";
import { type CallError, callErrorOf } from "../api/call-error.ts";
import type { KeyValue, Store } from "../api/store.ts";
import type { DeletionSearch } from "./deletion-search.ts";
import { STEP_LINES, type VersionLine, type Versions, type VersionsEnd } from "./versions.ts";

export interface VersionWalkOptions {
  readonly store: Pick<Store, "get">;
  readonly deletions: Pick<DeletionSearch, "before" | "last">;
  readonly key: Bytes;
  /** Undefined: the key does not exist. */
  readonly newest: KeyValue | undefined;
}

/**
 * A key's versions by etcd's API alone. Each previous version is found by reading the key one
 * revision earlier. The walk continues past the key's creation only on request: the search for an
 * earlier deletion may read all changes since the last compaction, and etcd accepts no writes
 * meanwhile.
 */
export class VersionWalk implements Versions {
  readonly lines = signal<readonly VersionLine[]>([]);
  /** Undefined: there may be older lines. */
  readonly end = signal<VersionsEnd | undefined>(undefined);
  readonly isReading = signal(false);
  readonly error = signal<CallError | undefined>(undefined);
  readonly #options: VersionWalkOptions;
  readonly #aborter = new AbortController();

  constructor(options: VersionWalkOptions) {
    this.#options = options;
    if (options.newest !== undefined) this.#add(options.newest);
  }

  /** The oldest version that is known, when the key was created with it. */
  get creation(): KeyValue | undefined {
    const oldest = this.lines.value.at(-1);
    return oldest?.kind === "version" && oldest.version.version === 1 ? oldest.version : undefined;
  }

  get needsSearch(): boolean {
    return this.lines.value.length === 0 || this.creation !== undefined;
  }

  /** Reads the first lines, back to the creation at most. */
  start(): Promise<void> {
    return this.#read(() => !this.needsSearch);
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
        if (this.needsSearch) await this.#findDeletion(this.creation);
        else await this.#readOlder();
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
    const older = await this.#options.store.get(this.#options.key, before, { signal });
    if (older === undefined) this.end.value = { kind: "created" };
    else this.#add(older);
  }

  async #findDeletion(creation: KeyValue | undefined): Promise<void> {
    const { signal } = this.#aborter;
    const { deletions } = this.#options;
    const found = await (creation === undefined
      ? deletions.last(signal)
      : deletions.before(creation.createRevision, signal));
    const { revision, compactedRevision } = found;
    if (revision !== undefined) {
      this.lines.value = [...this.lines.value, { kind: "deleted", revision }];
    } else if (compactedRevision > 0) {
      this.end.value = { kind: "compacted", revision: compactedRevision };
    } else this.end.value = { kind: "created" };
  }

  #add(version: KeyValue): void {
    const line = { kind: "version", revision: version.modRevision, version } as const;
    this.lines.value = [...this.lines.value, line];
  }
}
