import {
  apiError,
  type etcdserverpb,
  type RawResponse,
  type RawTxnResponse,
  type ResponseConsumer,
} from "@kvorum/api";
import type { MainRevision } from "@kvorum/base";
import { limits } from "../limits.ts";
import { RangeRead, rangeNow } from "../read/range.ts";
import { type ResponseBudget, responseBudget } from "../read/response-budget.ts";
import type { SteppedRead } from "../read/time-slices.ts";
import type { StoreState } from "../store-state.ts";
import { checkRangeRevision } from "./txn-apply.ts";
import { Compares } from "./txn-compare.ts";
import { TxnLists } from "./txn-lists.ts";

/**
 * A read-only transaction in progress: first its compares, then the chosen ranges. It sees the
 * store as it was at the start, whatever is written or compacted between steps. A step throws
 * ApiError futureRevision | compacted | keyNotFound once the branch is chosen. The request is
 * borrowed until the last step.
 */
export class TxnRead implements SteppedRead<RawTxnResponse> {
  readonly #state: StoreState;
  readonly #request: etcdserverpb.TxnRequest;
  readonly #begun: Pick<StoreState, "currentRevision" | "compactRevision">;
  readonly #budget: ResponseBudget;
  readonly #lists: TxnLists;
  readonly #responses: RawResponse[] = [];
  readonly #compares: Compares;
  /** Undefined until the compares are over. */
  #ranges: etcdserverpb.RangeRequest[] | undefined;
  #range: RangeRead | undefined;

  constructor(state: StoreState, request: etcdserverpb.TxnRequest, consumer?: ResponseConsumer) {
    this.#budget = responseBudget(consumer);
    this.#state = state;
    this.#request = request;
    this.#compares = new Compares(state, request);
    const { currentRevision, compactRevision } = state;
    this.#begun = { currentRevision, compactRevision };
    this.#lists = new TxnLists(state.txnListsBytesMax);
  }

  /** The oldest revision that either branch may read. */
  get oldestRevision(): MainRevision {
    const { success, failure } = this.#request;
    let oldest = this.#begun.currentRevision;
    for (const { request } of [...success, ...failure]) {
      const revision = request?.$case === "requestRange" ? request.value.revision : 0;
      if (revision > 0 && revision >= this.#begun.compactRevision) {
        oldest = Math.min(oldest, revision);
      }
    }
    return oldest;
  }

  get heldBytes(): number {
    return this.#lists.heldBytes + (this.#range?.heldBytes ?? 0);
  }

  step(units: number): boolean {
    if (this.#ranges === undefined) {
      this.#compares.step(units);
      if (!this.#compares.isDone) return false;
      this.#ranges = this.#chooseRanges();
    }
    if (!this.#stepRanges(this.#ranges, units)) return false;
    // Counted at the end, since an abandoned read may be retried.
    const { counters } = this.#state;
    counters.ranges += this.#responses.length;
    if (this.#request.compare.length + this.#ranges.length > 1) counters.txns++;
    return true;
  }

  response(): RawTxnResponse {
    const response = {
      kind: "txn",
      revision: this.#begun.currentRevision,
      succeeded: this.#compares.succeeded,
      responses: this.#responses,
    } as const;
    return this.#lists.isCut ? { ...response, isCut: true } : response;
  }

  #chooseRanges(): etcdserverpb.RangeRequest[] {
    const requests = this.#compares.succeeded ? this.#request.success : this.#request.failure;
    return requests.map(({ request }) => {
      if (request?.$case !== "requestRange") throw apiError("keyNotFound");
      checkRangeRevision(this.#begun, request.value.revision);
      return request.value;
    });
  }

  /**
   * A range walk uses the whole step; a single key costs only its own units.
   * @returns whether the ranges are done
   */
  #stepRanges(ranges: readonly etcdserverpb.RangeRequest[], units: number): boolean {
    const state = this.#state;
    const headerRevision = this.#begun.currentRevision;
    for (let left = units; this.#responses.length < ranges.length;) {
      if (left <= 0) return false;
      const request = ranges[this.#responses.length]!;
      if (!this.#lists.admit(request)) break;
      const when = { at: request.revision > 0 ? request.revision : headerRevision, headerRevision };
      if (request.rangeEnd.length > 0) {
        this.#range ??= new RangeRead(state, request, when, { budget: this.#budget });
        if (!this.#range.step(units)) return false;
      }
      left -= this.#range === undefined ? limits.rangeFetchUnits : units;
      const response = this.#range?.response() ?? rangeNow(state, request, when, this.#budget);
      this.#range = undefined;
      this.#lists.add(response);
      this.#responses.push(response);
    }
    return true;
  }
}
