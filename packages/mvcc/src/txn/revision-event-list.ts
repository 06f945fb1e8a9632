import type { MainRevision } from "@kvorum/base";
import { DeleteEvent } from "../events/delete-event.ts";
import { appendEvent } from "../events/packed-deletions.ts";
import { storedEvent } from "../events/stored-event.ts";
import { limits } from "../limits.ts";
import type { StoreState } from "../store-state.ts";
import type { RevisionEvents, StoreEvent } from "../types.ts";

/**
 * Collects the events of the revision that is being written, for the store's `watchSink`. To save
 * memory, it leaves out all events while nobody watches, and the unwanted ones of a long deletion.
 * A watcher that is created during a pause may want those, so `prepare` then collects the events
 * again from the write buffer.
 */
export class RevisionEventList {
  readonly #state: StoreState;
  readonly #main: MainRevision;
  /** Undefined while it is empty. */
  #events: StoreEvent[] | undefined;
  #isPartial: boolean;
  #deletedKeyBytes = 0;
  /** The sink's `createdWatchers` when the events were chosen; undefined before the first pause. */
  #chosenFor: number | undefined;
  /** How often the events were collected again. */
  #repeats = 0;
  #isSinkPrepared = false;
  /** The work that `prepare` has begun. */
  #steps: Iterator<void, void> | undefined;

  /** @param options.isWatched if false, the transaction adds no events */
  constructor(state: StoreState, { isWatched }: { readonly isWatched: boolean }) {
    this.#state = state;
    this.#main = state.currentRevision + 1;
    this.#isPartial = !isWatched;
  }

  /** Most revisions have one event, and an array created with it wastes no spare capacity. */
  add(event: StoreEvent): void {
    if (this.#events === undefined) this.#events = [event];
    else appendEvent(this.#events, event);
  }

  addDeletion(key: string, sub: number): void {
    this.#deletedKeyBytes += key.length;
    const isShort =
      sub < limits.wholeRevisionEventsMax &&
      this.#deletedKeyBytes <= limits.wholeRevisionKeyBytesMax;
    if (isShort || this.#state.watchSink!.wants(key))
      this.add(new DeleteEvent(key, this.#main, sub));
    else this.#isPartial = true;
  }

  /** Call it before other work runs. */
  pause(): void {
    this.#chosenFor ??= this.#state.watchSink!.createdWatchers;
  }

  /**
   * After the last of the revision's `count` changes: does one step of the remaining work.
   * @returns true if no watcher lacks an event, and the sink has done what it can in advance
   */
  prepare(count: number): boolean {
    if (this.#chosenFor === undefined) return true;
    if (this.#steps?.next().done === false) return false;
    const watchSink = this.#state.watchSink!;
    if (this.#isPartial && watchSink.createdWatchers !== this.#chosenFor) {
      this.#chosenFor = watchSink.createdWatchers;
      this.#isSinkPrepared = false;
      this.#steps = this.#collectAgain(count);
      return false;
    }
    if (this.#isSinkPrepared || this.#events === undefined) return true;
    this.#isSinkPrepared = true;
    this.#steps = watchSink.prepare(this.revision()!, stepEvents());
    return false;
  }

  /** Undefined if nobody watches. Otherwise it has at least the first event. */
  revision(): RevisionEvents | undefined {
    if (this.#events === undefined) return undefined;
    const revision = { main: this.#main, events: this.#events };
    return this.#isPartial ? { ...revision, isPartial: true } : revision;
  }

  /** The second repetition leaves nothing out, or new watchers could delay the write forever. */
  *#collectAgain(count: number): Generator<void, void, void> {
    const { records, watchSink } = this.#state;
    const main = this.#main;
    const generation = records.unsettled().findLast((each) => each.subCount(main) > 0)!;
    const keepsAll = ++this.#repeats > 1;
    this.#events = undefined;
    this.#isPartial = false;
    for (let sub = 0; sub < count; sub++) {
      if (sub > 0 && sub % stepEvents() === 0) yield;
      const record = generation.record(main, sub)!;
      const event = storedEvent({ main, sub }, record, generation.isTombstone(main, sub));
      if (keepsAll || sub === 0 || watchSink!.wants(event.key)) this.add(event);
      else this.#isPartial = true;
    }
  }
}

function stepEvents(): number {
  return Math.ceil(limits.writeStepUnits / limits.rangeFetchUnits);
}
