import type { RawKeyValue } from "@kvorum/api";
import { appendEvent, unpacked } from "../../events/packed-deletions.ts";
import type { StoreEvent, UnreadKeyValues } from "../../types.ts";
import { watchLimits } from "../limits.ts";
import { encodeEventField, eventFieldBytes } from "./wire.ts";

/**
 * The later events of a long revision, as when many keys are deleted at once. Each response encodes
 * them, and reads their old values, while it is being sent.
 */
export class UnreadEvents {
  /** The length that the events will have once encoded. */
  bodyLength = 0;
  count = 0;
  readonly previous: UnreadKeyValues | undefined;
  readonly #events: StoreEvent[] = [];
  /** With `previous`: the indexes of the events that have no old value, in ascending order. */
  readonly #withoutPrevious: number[] = [];

  /** @param previous an empty list as of the revision before the events, if prev_kv is wanted */
  constructor(previous: UnreadKeyValues | undefined) {
    this.previous = previous;
  }

  add(event: StoreEvent): void {
    const previousBytes = event.isCreate ? undefined : this.previous?.addKey(event.key);
    if (this.previous && previousBytes === undefined) this.#withoutPrevious.push(this.count);
    appendEvent(this.#events, event);
    this.count++;
    this.bodyLength += eventFieldBytes(event, previousBytes);
  }

  /**
   * The encoded events in their order, about a mebibyte at a time.
   * @throws as `RawList.batches`
   */
  *groups(): Generator<readonly Uint8Array[], void, void> {
    const events = unpacked(this.#events);
    let [index, skipped] = [0, 0];
    const encodeNext = (previous?: RawKeyValue) => {
      index++;
      return encodeEventField(events.next().value!, previous);
    };
    for (const batch of this.previous?.batches() ?? []) {
      const group: Uint8Array[] = [];
      for (const previous of batch.records()) {
        for (; this.#withoutPrevious[skipped] === index; skipped++) group.push(encodeNext());
        group.push(encodeNext(previous));
      }
      yield group;
    }
    while (index < this.count) {
      const length = Math.min(this.count - index, watchLimits.pieceEventsMax);
      yield Array.from({ length }, () => encodeNext());
    }
  }
}
