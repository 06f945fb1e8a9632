import type { Clock, Timer } from "@kvorum/base";
import { type Bytes, bytesToBase64 } from "../api/bytes.ts";
import { CallError, Code } from "../api/call-error.ts";
import type { WatchCreateRequest, WatchResponse } from "../api/messages.ts";
import type { Store } from "../api/store.ts";

export interface DeletionSearchOptions {
  readonly key: Bytes;
  readonly clock: Clock;
  readonly store: Pick<Store, "get">;
  readonly watch: (
    request: WatchCreateRequest,
    options: { readonly signal: AbortSignal },
  ) => AsyncIterable<WatchResponse>;
}

export interface FoundDeletion {
  /** Undefined: none is known to the cluster. */
  readonly revision: number | undefined;
  /** The compaction that the search came to; 0: none. */
  readonly compactedRevision: number;
}

interface SearchedRange {
  readonly start: number;
  /** When the key was created again. */
  readonly created: number;
  readonly signal: AbortSignal;
}

/** How far before a creation to look first, and the factor by which each further look grows. */
const FIRST_REVISIONS = 1_000;
const GROWTH = 32;
/** Changes to read in a row. Beyond that, it is quicker to bisect for the key's deletion. */
const CHANGES_MAX = 1_000;
/** A watch that has nothing to replay stays silent, so only a timeout can end that search. */
export const SILENCE_MS = 5_000;

/**
 * Finds when a key was deleted before it was created again. No single read can tell, because a
 * deleted key leaves no trace in reads. But a watch from an earlier revision reports the key's
 * changes, and the last change before a creation is a deletion. The creation itself marks the end
 * of the search.
 */
export class DeletionSearch {
  readonly #options: DeletionSearchOptions;
  /** All deletions from some revision up to the creation that was asked for last. */
  #known: readonly number[] = [];

  constructor(options: DeletionSearchOptions) {
    this.#options = options;
  }

  /** The last one before `created`, a revision at which the key was created. @throws CallError */
  async before(created: number, signal: AbortSignal): Promise<FoundDeletion> {
    const known = this.#known.findLast((revision) => revision < created);
    if (known !== undefined) return { revision: known, compactedRevision: 0 };
    // There is a deletion at `low`, unless it is 0, and no change from `high` up to the creation.
    let [low, high] = [0, created];
    let compactedRevision = 0;
    for (let back = FIRST_REVISIONS; high > Math.max(low, compactedRevision) + 1; back *= GROWTH) {
      const start = low === 0 ? Math.max(compactedRevision + 1, high - back) : low + 1;
      const range = { start, created, signal };
      const seen = await this.#probe(range);
      if (seen.compactedRevision > 0) compactedRevision = seen.compactedRevision;
      else if (!seen.isWhole) low = await this.#deletionFrom({ ...range, start: seen.last });
      else if (seen.last === 0) high = start;
      else return { revision: seen.last, compactedRevision };
    }
    return { revision: low === 0 ? undefined : low, compactedRevision };
  }

  /** The last deletion of a key that does not exist now. @throws CallError */
  async last(signal: AbortSignal): Promise<FoundDeletion> {
    const { clock, watch, key } = this.#options;
    const silence = new AbortController();
    const wait = () => clock.after(SILENCE_MS, () => silence.abort());
    const options = { signal: AbortSignal.any([signal, silence.signal]) };
    let timer: Timer | undefined;
    let revision: number | undefined;
    const replay = async (start: number): Promise<FoundDeletion> => {
      const request = { key: bytesToBase64(key), range_end: "", start_revision: String(start + 1) };
      for await (const { compact_revision, events = [] } of watch(request, options)) {
        timer?.clear();
        if (compact_revision !== undefined) return replay(Number(compact_revision));
        timer = wait();
        const deletion = events.findLast(({ type }) => type === "DELETE");
        if (deletion !== undefined) revision = Number(deletion.kv?.mod_revision);
        // etcd replays up to 1,000 revisions per response, so a shorter one is the last.
        if (deletion !== undefined && events.length < CHANGES_MAX) break;
      }
      return { revision, compactedRevision: start };
    };
    const found = await replay(0).finally(() => timer?.clear());
    if (found.revision !== undefined || silence.signal.aborted) return found;
    throw new CallError(Code.unreachable, "the connection ended before the key's history was read");
  }

  /**
   * Bisects for a deletion between a change at `start` and the creation. At the midpoint the key
   * either exists, and so is deleted later, or is already gone.
   */
  async #deletionFrom({ start, created, signal }: SearchedRange): Promise<number> {
    const { store, key } = this.#options;
    let [there, gone] = [start - 1, created - 1];
    while (gone - there > 1) {
      const middle = Math.floor((there + gone) / 2);
      if ((await store.get(key, middle, { signal })) === undefined) gone = middle;
      else there = middle;
    }
    return gone;
  }

  /** The changes from `start` up to the creation, or the first of them when there are many. */
  async #probe(range: SearchedRange) {
    const { start, created, signal } = range;
    const key = bytesToBase64(this.#options.key);
    const request = { key, range_end: "", start_revision: String(start) };
    const deletions: number[] = [];
    const seen = { last: 0, isWhole: false, compactedRevision: 0 };
    let changes = 0;
    for await (const response of this.#options.watch(request, { signal })) {
      const { compact_revision, events = [] } = response;
      if (compact_revision !== undefined) {
        return { ...seen, compactedRevision: Number(compact_revision) };
      }
      for (const { type, kv } of events) {
        const revision = Number(kv?.mod_revision);
        if (revision >= created) {
          this.#known = deletions;
          return { ...seen, isWhole: true };
        }
        seen.last = revision;
        if (type === "DELETE") deletions.push(revision);
      }
      changes += events.length;
      if (changes >= CHANGES_MAX) return seen;
    }
    throw new CallError(Code.unreachable, "the connection ended before the key's history was read");
  }
}
