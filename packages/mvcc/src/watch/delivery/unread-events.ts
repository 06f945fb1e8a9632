import type { StoreEvent, UnreadKeyValues } from "../../types.js";
import { watchLimits } from "../limits.js";
import { encodeEventField, eventFieldBytes } from "./wire.js";

/**
 * The later events of a long revision, as when many keys are deleted at once. Each response encodes
 * them, and reads their old values, while it is being sent.
 */
export class UnreadEvents {
  /** The length that the events will have once encoded. */
  bodyLength = 0;
  readonly previous: UnreadKeyValues | undefined;
  readonly #events: StoreEvent[] = [];
  readonly #hasPrevious: boolean[] = [];

  /** @param previous an empty list as of the revision before the events, if prev_kv is wanted */
  constructor(previous: UnreadKeyValues | undefined) {
    this.previous = previous;
  }

  get count(): number {
    return this.#events.length;
  }

  add(event: StoreEvent): void {
    const previousBytes = event.isCreate ? undefined : this.previous?.addKey(event.key);
    this.#hasPrevious.push(previousBytes !== undefined);
    this.#events.push(event);
    this.bodyLength += eventFieldBytes(event, previousBytes);
  }

  /**
   * The encoded events in their order, about a mebibyte at a time.
   * @throws as `UnreadList.batches`
   */
  *groups(): Generator<readonly Uint8Array[], void, void> {
    const events = this.#events;
    const plain = (event: StoreEvent) => encodeEventField(event, undefined);
    let next = 0;
    for (const batch of this.previous?.batches() ?? []) {
      const group: Uint8Array[] = [];
      for (const previous of batch) {
        while (!this.#hasPrevious[next]) group.push(plain(events[next++]!));
        group.push(encodeEventField(events[next++]!, previous));
      }
      yield group;
    }
    for (; next < events.length; next += watchLimits.pieceEventsMax) {
      yield events.slice(next, next + watchLimits.pieceEventsMax).map(plain);
    }
  }
}
