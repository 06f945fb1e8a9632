import type { RawKeyValue } from "@kvorum/api";
import { limits } from "../limits.ts";
import { prefetchRevisions } from "../read/prefetch.ts";
import { RecordList } from "../read/record-list.ts";
import { chargeBudget, fitsBudget, type ResponseBudget } from "../read/response-budget.ts";
import type { StoreState } from "../store-state.ts";
import type { Revision } from "../types.ts";

/** The old records of a deletion or a put, for `prev_kv`. */
export class PreviousRecords {
  readonly prevKvs: RawKeyValue[] = [];
  /** What follows `prevKvs`. */
  unread: RecordList | undefined;
  readonly #state: StoreState;
  readonly #budget: ResponseBudget;
  readonly #tag: number | undefined;

  constructor(state: StoreState, budget: ResponseBudget, tag?: number) {
    this.#tag = tag;
    this.#state = state;
    this.#budget = budget;
  }

  /**
   * Reads as many records as the response's budget allows, in groups and without caching them. The
   * remainder is listed as unread.
   * @throws as `RecordReader`
   */
  add(revisions: readonly Revision[]): this {
    const [state, budget] = [this.#state, this.#budget];
    for (let i = 0; i < revisions.length; i++) {
      const { main, sub } = revisions[i]!;
      if (!fitsBudget(budget, state.records.sizes.of(main, sub))) {
        this.unread ??= new RecordList(state, {
          at: state.currentRevision,
          budget,
          tag: this.#tag,
        });
        this.unread.add(main, sub);
        continue;
      }
      if (i % limits.readAheadRecords === 0 && state.records.isCold) {
        prefetchRevisions(state, revisions.slice(i, i + limits.readAheadRecords));
      }
      const record = state.reader.readOnce(main, sub);
      chargeBudget(budget, record.length);
      this.prevKvs.push(record);
    }
    return this;
  }
}
