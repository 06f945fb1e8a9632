import type { MainRevision, Timer } from "@kvorum/base";
import type { WriteGeneration } from "../buffer/write-generation.ts";
import { limits } from "../limits.ts";
import type { StoreState } from "../store-state.ts";
import type { PastEvents, RevisionEvents, StoreEvent } from "../types.ts";
import { EventScan } from "./event-scan.ts";
import { readLargeEvents } from "./large-events.ts";
import { appendEvent, kvBytesOf } from "./packed-deletions.ts";
import { storedEvent } from "./stored-event.ts";

/**
 * Reads the past events of all keys for watchers that are behind: from memory where the buffers and
 * `RecentCommits` still hold a revision, else from the engine. A few scans of the engine are kept
 * for a moment, since their watchers usually ask for what follows.
 */
export class EventReader {
  readonly #state: StoreState;
  /** The scans that wait for their next read, each with the timer that drops it. */
  readonly #scans = new Map<EventScan, Timer>();

  constructor(state: StoreState) {
    this.#state = state;
  }

  /**
   * The events from revision `from` on. `revisionsMax` and `limits.eventReadBytesMax` bound the
   * revisions returned; one is never split.
   * @throws as `EventScan.read`
   */
  async read(from: MainRevision, revisionsMax: number): Promise<PastEvents> {
    const recent = fromMemory(this.#state, from, revisionsMax);
    if (recent !== undefined) return recent;
    const followed = this.#take((kept) => kept.next === from);
    const large = followed ? undefined : readLargeEvents(this.#state, from, revisionsMax);
    if (large !== undefined) return large;
    const scan = followed ?? this.#begin(from);
    const past = await scan.read(revisionsMax);
    if (!scan.isDone) this.#keep(scan);
    return past;
  }

  /** Drops the scans that are kept. */
  clear(): void {
    for (const timer of this.#scans.values()) timer.clear();
    this.#scans.clear();
  }

  #begin(from: MainRevision): EventScan {
    const { records, currentRevision } = this.#state;
    // The engine's view is sure to hold all revisions before the oldest uncommitted one.
    const unsettled = records.unsettled().find(({ firstMain }) => firstMain !== undefined);
    return new EventScan(records, { from, to: unsettled?.firstMain ?? currentRevision + 1 });
  }

  /** Never evicts a scan that is followed: many watchers would waste each other's batches. */
  #keep(scan: EventScan): void {
    const { clock, pins } = this.#state;
    if (pins.isClosing) return;
    const isFull = this.#scans.size >= limits.eventScansMax;
    if (isFull && this.#take((kept) => !kept.isFollowed) === undefined) return;
    const timer = clock.after(limits.eventScanIdleMs, () => this.#scans.delete(scan));
    this.#scans.set(scan, timer);
  }

  /** Takes out the first scan that matches. */
  #take(matches: (scan: EventScan) => boolean): EventScan | undefined {
    for (const [scan, timer] of this.#scans) {
      if (!matches(scan)) continue;
      timer.clear();
      this.#scans.delete(scan);
      return scan;
    }
    return undefined;
  }
}

/** @returns undefined when `from` is older than what memory holds */
function fromMemory(state: StoreState, from: number, revisionsMax: number): PastEvents | undefined {
  const end = state.currentRevision + 1;
  if (from >= end) return { revisions: [], next: from };
  const generations = [...state.reader.recent.allFor(from), ...state.records.unsettled()];
  const held = generations.filter(({ firstMain }) => firstMain !== undefined);
  let g = held.findLastIndex(({ firstMain }) => firstMain! <= from);
  if (g === -1) return undefined;
  const revisions: RevisionEvents[] = [];
  let main = from;
  for (let bytes = 0; main < end && revisions.length < revisionsMax; main++) {
    if (bytes >= limits.eventReadBytesMax) break;
    while (g + 1 < held.length && held[g + 1]!.firstMain! <= main) g++;
    const events = eventsOf(held[g]!, main);
    for (const event of events) bytes += kvBytesOf(event) + limits.eventOverheadBytes;
    if (events.length > 0) revisions.push({ main, events });
  }
  return { revisions, next: main };
}

function eventsOf(generation: WriteGeneration, main: number): StoreEvent[] {
  const events: StoreEvent[] = [];
  const count = generation.subCount(main);
  for (let sub = 0; sub < count; sub++) {
    const record = generation.record(main, sub)!;
    appendEvent(events, storedEvent({ main, sub }, record, generation.isTombstone(main, sub)));
  }
  return events;
}
