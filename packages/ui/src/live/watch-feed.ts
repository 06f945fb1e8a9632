import type { Clock } from "@kvorum/base";
import { SeenHistory } from "@kvorum/base/keyspace";
import { AT_LIMIT } from "../api/advice.ts";
import { type Bytes, bytesToBase64 } from "../api/bytes.ts";
import { type CallError, Code, callErrorOf } from "../api/call-error.ts";
import type { WatchCreateRequest, WatchResponse } from "../api/messages.ts";
import { type KeyRange, type KeyValue, keyValueOf } from "../api/store.ts";

export interface ChangeLine {
  readonly kind: "created" | "changed" | "deleted";
  /** When it arrived; undefined if it was replayed, since its arrival then says nothing. */
  readonly atMs: number | undefined;
  readonly revision: number;
  readonly key: Bytes;
  readonly value: Bytes;
  /** Undefined for a new key, if it was compacted, or once the feed stops asking for old values. */
  readonly before: KeyValue | undefined;
}

/** A line about the state of the watch itself. */
export interface NoteLine {
  readonly kind: "note" | "gap";
  readonly atMs: number;
  readonly text: string;
}

export type FeedLine = ChangeLine | NoteLine;

export interface WatchFeedOptions extends KeyRange {
  readonly clock: Clock;
  readonly watch: (
    request: WatchCreateRequest,
    options: { readonly signal: AbortSignal; readonly history: SeenHistory },
  ) => AsyncIterable<WatchResponse>;
  /** 0: from now on. */
  readonly fromRevision: number;
  /** The lines of one response, in the order of their revisions. */
  readonly onLines: (lines: readonly FeedLine[]) => void;
  /** The watch can't go on. */
  readonly onEnd: (error: CallError) => void;
}

const RETRY_MS = [250, 1_000, 2_000, 5_000] as const;
/** Consecutive refusals by learners to ignore: each retry goes to the host's next endpoint. */
const LEARNERS_MAX = 8;
/** Consecutive refusals at a limit to ignore: the member may still count the previous watch. */
const REFUSALS_MAX = 2;

/**
 * Follows the changes of a range without gaps: after a disconnect it resumes after the last
 * revision seen. If the next revisions have been compacted, it reports which ones are missing.
 * It ends if the cluster's history has changed meanwhile.
 */
export class WatchFeed {
  readonly #options: WatchFeedOptions;
  readonly #aborter = new AbortController();
  readonly #history = new SeenHistory();
  /** The first revision that was not seen; 0: whatever the cluster is at. */
  #next: number;
  /** The cluster's revision when the current watch began. Changes up to it are replayed. */
  #replayedUpTo = 0;
  #failures = 0;
  #learners = 0;
  #refusals = 0;
  /** Whether changes come with their old values. */
  #wantsBefore = true;
  #brokeAtMs: number | undefined;

  constructor(options: WatchFeedOptions) {
    this.#options = options;
    this.#next = options.fromRevision;
  }

  /** Resolves after `stop`, or when the cluster refuses the watch. */
  async run(): Promise<void> {
    const { clock, onEnd } = this.#options;
    while (!this.#aborter.signal.aborted) {
      try {
        if ((await this.#followOnce()) === "compacted") continue;
      } catch (error) {
        const failure = callErrorOf(error);
        if (this.#aborter.signal.aborted) return;
        const isOfLearner = failure.message.includes("not supported for learner");
        this.#learners = isOfLearner ? this.#learners + 1 : 0;
        if (isOfLearner && this.#learners <= LEARNERS_MAX) continue;
        const isTooLong = failure.message.includes("larger than max");
        if (isTooLong && this.#wantsBefore) {
          this.#wantsBefore = false;
          this.#say(
            "note",
            "A change is too large to include old values: continuing without them.",
          );
          continue;
        }
        this.#refusals = AT_LIMIT.test(failure.message) ? this.#refusals + 1 : 0;
        if (isTooLong || this.#refusals > REFUSALS_MAX || LASTING.includes(failure.code)) {
          onEnd(failure);
          return;
        }
      }
      if (this.#aborter.signal.aborted) return;
      if (this.#brokeAtMs === undefined && this.#refusals === 0) {
        this.#brokeAtMs = clock.nowMs();
        this.#say("note", "The connection was lost. Reconnecting …");
      }
      const delayMs = RETRY_MS[Math.min(this.#failures++, RETRY_MS.length - 1)]!;
      await new Promise<void>((resolve) => clock.after(delayMs, resolve));
    }
  }

  stop(): void {
    this.#aborter.abort();
  }

  async #followOnce(): Promise<"compacted" | "broken"> {
    const { start, end, watch } = this.#options;
    const request = {
      key: bytesToBase64(start),
      range_end: bytesToBase64(end),
      prev_kv: this.#wantsBefore,
      progress_notify: true,
      start_revision: String(this.#next),
    };
    const options = { signal: this.#aborter.signal, history: this.#history };
    for await (const response of watch(request, options)) {
      if (this.#aborter.signal.aborted) break;
      if (response.compact_revision !== undefined) {
        this.#skipCompacted(Number(response.compact_revision));
        return "compacted";
      }
      if (response.created === true) this.#greet(Number(response.header?.revision ?? 0));
      this.#take(response);
    }
    return "broken";
  }

  #greet(revision: number): void {
    this.#replayedUpTo = revision;
    if (this.#next === 0) {
      this.#next = revision + 1;
      this.#say("note", `Watching from revision ${this.#next} on.`);
    } else if (this.#brokeAtMs !== undefined) {
      const seconds = Math.ceil((this.#options.clock.nowMs() - this.#brokeAtMs) / 1_000);
      this.#say("note", `Reconnected after ${seconds} s: resuming at revision ${this.#next}.`);
    }
    this.#brokeAtMs = undefined;
    this.#failures = 0;
    this.#learners = 0;
    this.#refusals = 0;
  }

  #take({ header, events = [], created }: WatchResponse): void {
    const nowMs = this.#options.clock.wallMs();
    const lines = events.map(({ type, kv, prev_kv }): ChangeLine => {
      const { key, value, modRevision, version } = keyValueOf(kv ?? {});
      const kind = type === "DELETE" ? "deleted" : version === 1 ? "created" : "changed";
      const before = prev_kv === undefined ? undefined : keyValueOf(prev_kv);
      const atMs = modRevision > this.#replayedUpTo ? nowMs : undefined;
      return { kind, atMs, revision: modRevision, key, value, before };
    });
    const last = lines.at(-1)?.revision;
    // All changes of a revision arrive in one response. An empty response reports the watch's
    // progress, except the first: that has the cluster's revision, which may be further ahead.
    if (last !== undefined) this.#next = last + 1;
    else if (created !== true) this.#next = Math.max(this.#next, Number(header?.revision ?? 0) + 1);
    if (lines.length > 0) this.#options.onLines(lines);
  }

  #skipCompacted(revision: number): void {
    const text = `The revisions ${this.#next} to ${revision} are compacted: their changes are missing`;
    this.#say("gap", `${text} here.`);
    this.#next = revision + 1;
    this.#failures = 0;
    // The gap has said where it goes on.
    this.#brokeAtMs = undefined;
  }

  #say(kind: NoteLine["kind"], text: string): void {
    this.#options.onLines([{ kind, atMs: this.#options.clock.wallMs(), text }]);
  }
}

/** Errors in the request itself. Any other error that ends a watch may be temporary. */
const LASTING: readonly number[] = [
  Code.invalidArgument,
  Code.notFound,
  Code.permissionDenied,
  Code.failedPrecondition,
  Code.outOfRange,
  Code.unimplemented,
  Code.unauthenticated,
];
