import type { Clock, Timer } from "@kvorum/base";
import { computed, signal } from "@preact/signals";
import { type Bytes, firstKeyFrom, prefixEnd } from "../api/bytes.ts";
import { CallError, Code } from "../api/call-error.ts";
import { bytesOfKeyText, keyText } from "../api/key-text.ts";
import { isHistoryChanged } from "../api/seen-history.ts";
import { parseInteger } from "../parts/number-text.ts";
import { Rate } from "./rate.ts";
import { type FeedLine, WatchFeed, type WatchFeedOptions } from "./watch-feed.ts";

/** A line with a stable id. */
export type NumberedLine = FeedLine & { readonly id: number };

/** Lines that are kept; older ones go. */
const LINES_MAX = 5_000;
/** The same in bytes of their keys and of their new and old values. */
const BYTES_MAX = 128 * 1024 * 1024;
/** Changes are shown this often at most, however many come. */
const SHOW_EVERY_MS = 100;

/** The watch of the Live screen. It keeps running while another screen is open. */
export class LiveState {
  /** What is typed into the field, which counts from the next start on. */
  readonly prefix = signal("");
  /** The prefix that the lines are of; undefined: no watch has started. */
  readonly watched = signal<Bytes | undefined>(undefined);
  readonly fromRevision = signal("");
  readonly filter = signal("");
  readonly isPaused = signal(false);
  readonly error = signal<CallError | undefined>(undefined);
  /** The lines are of a history that the cluster no longer has. */
  readonly isOutdated = computed(() => isHistoryChanged(this.error.value));
  /** Counts the watches. Each may be of another history, where revisions mean other changes. */
  readonly starts = signal(0);
  readonly isRunning = signal(false);
  /** Changes in each of the last seconds. */
  readonly counts = signal<readonly number[]>([]);
  /** Newest first; those of the moment of the pause while there is one. */
  readonly lines = signal<readonly NumberedLine[]>([]);
  /** How many lines the end of the pause would add to those that are shown. */
  readonly waiting = computed(() => filtered(this.#held.value, this.filter.value).length);
  /** How many changes were dropped, oldest first, to stay within the limits. */
  readonly dropped = signal(0);
  readonly shown = computed(() => filtered(this.lines.value, this.filter.value));
  readonly #clock: Clock;
  readonly #watch: WatchFeedOptions["watch"];
  /** The lines that came since the pause or a later `clear`. */
  readonly #held = signal<readonly NumberedLine[]>([]);
  #rate = new Rate();
  #all: NumberedLine[] = [];
  #bytes = 0;
  #count = 0;
  #feed: WatchFeed | undefined;
  #timers: Timer[] = [];
  #isDue = false;

  constructor(clock: Clock, watch: WatchFeedOptions["watch"]) {
    this.#clock = clock;
    this.#watch = watch;
  }

  /** Watches a prefix from now on and without a filter, unless the running watch is of it. */
  watchPrefix(prefix: Bytes): void {
    this.prefix.value = keyText(prefix);
    if (this.isRunning.peek() && this.watched.peek() === prefix) return;
    this.filter.value = "";
    this.startAnew();
  }

  /**
   * Follows the screen's address. A stopped watch of that prefix stays stopped and keeps its lines.
   */
  showPrefix(prefix: Bytes): void {
    if (this.watched.peek() === prefix) this.prefix.value = keyText(prefix);
    else this.watchPrefix(prefix);
  }

  /** Starts with an empty list: earlier lines may be of another prefix, or about to be replayed. */
  start(): void {
    this.stop();
    this.clear();
    this.isPaused.value = false;
    this.starts.value++;
    const prefix = bytesOfKeyText(this.prefix.peek());
    this.watched.value = prefix;
    const typed = this.fromRevision.peek();
    const fromRevision = parseInteger(typed);
    if (fromRevision === undefined) {
      this.error.value = new CallError(Code.invalidArgument, `"${typed}" is not a revision`);
      return;
    }
    const feed = new WatchFeed({
      clock: this.#clock,
      watch: this.#watch,
      start: firstKeyFrom(prefix),
      end: prefixEnd(prefix),
      fromRevision,
      onLines: (lines) => this.#add(lines),
      onEnd: (error) => {
        this.error.value = error;
        this.stop();
      },
    });
    this.#feed = feed;
    this.error.value = undefined;
    this.isRunning.value = true;
    this.#timers = [this.#clock.every(1_000, () => this.#measure())];
    void feed.run();
  }

  /** Starts from now on, since a revision of the old history means nothing in the new one. */
  startAnew(): void {
    this.fromRevision.value = "";
    this.start();
  }

  stop(): void {
    this.#feed?.stop();
    this.#feed = undefined;
    for (const timer of this.#timers) timer.clear();
    this.isRunning.value = false;
    this.#rate = new Rate();
    this.counts.value = [];
  }

  pause(isPaused: boolean): void {
    this.isPaused.value = isPaused;
    this.#show();
  }

  clear(): void {
    this.#all = [];
    this.#bytes = 0;
    this.dropped.value = 0;
    this.lines.value = [];
    this.#held.value = [];
  }

  #add(lines: readonly FeedLine[]): void {
    // Replayed changes are not part of the current rate.
    const changes = lines.filter((line) => "key" in line && line.atMs !== undefined);
    this.#rate.add(changes.length, this.#clock.nowMs());
    for (const line of lines) {
      this.#all.push({ ...line, id: ++this.#count });
      this.#bytes += bytesOf(line);
    }
    // Drop lines in batches, because each drop copies all the rest.
    if (this.#all.length > 1.2 * LINES_MAX || this.#bytes > 1.2 * BYTES_MAX) this.#dropOldest();
    if (this.#isDue) return;
    this.#isDue = true;
    this.#clock.after(SHOW_EVERY_MS, () => {
      this.#isDue = false;
      this.#show();
    });
  }

  #dropOldest(): void {
    const all = this.#all;
    let first = 0;
    while (all.length - first > LINES_MAX || this.#bytes > BYTES_MAX) {
      this.#bytes -= bytesOf(all[first++]!);
    }
    this.#all = all.slice(first);
    this.dropped.value += all.slice(0, first).filter((line) => "key" in line).length;
  }

  #show(): void {
    if (this.isPaused.peek()) {
      const newest = this.lines.peek()[0]?.id ?? 0;
      this.#held.value = this.#all.filter(({ id }) => id > newest);
      return;
    }
    this.#held.value = [];
    this.lines.value = this.#all.toReversed();
  }

  #measure(): void {
    this.counts.value = this.#rate.counts(this.#clock.nowMs());
  }
}

function bytesOf(line: FeedLine): number {
  return "key" in line ? line.key.length + line.value.length + (line.before?.value.length ?? 0) : 0;
}

/** Changes of keys that contain the text; notes stay, as they say what the list can't. */
function filtered(lines: readonly NumberedLine[], text: string): readonly NumberedLine[] {
  if (text === "") return lines;
  return lines.filter((line) => !("key" in line) || keyText(line.key).includes(text));
}
