import type { RawKeyValue } from "@kvorum/api";
import { InvariantError } from "@kvorum/base";
import { limits } from "../limits.ts";
import { sizeOfDeleted } from "../record/key-value.ts";
import type { Revision, StoreEvent } from "../types.ts";
import { DeleteEvent } from "./delete-event.ts";

/** Before each key: its sub revision and its length, as two little-endian uint32. */
const HEAD_BYTES = 8;

/**
 * Consecutive deletions of one long revision, with their keys outside the heap. It takes their place
 * in a list of events. As objects, the events of a few hundred thousand keys would fill the heap of
 * a small member, though the key index holds many more.
 */
export class PackedDeletions implements StoreEvent {
  readonly type = "delete";
  readonly isCreate = false;
  /** That of the first deletion. */
  readonly revision: Revision;
  /** The least of the keys. */
  readonly key: string;
  readonly greatestKey: string;
  readonly count: number;
  readonly bytes: Buffer;

  /** @param events not empty */
  constructor(events: readonly StoreEvent[]) {
    this.revision = events[0]!.revision;
    this.count = events.length;
    const size = events.reduce((sum, { key }) => sum + HEAD_BYTES + key.length, 0);
    this.bytes = Buffer.allocUnsafeSlow(size);
    let [least, greatest, at] = [events[0]!.key, "", 0];
    for (const { key, revision } of events) {
      if (key < least) least = key;
      if (key > greatest) greatest = key;
      at = this.bytes.writeUInt32LE(revision.sub, at);
      at = this.bytes.writeUInt32LE(key.length, at);
      at += this.bytes.write(key, at, "latin1");
    }
    this.key = least;
    this.greatestKey = greatest;
  }

  get kv(): RawKeyValue {
    throw new InvariantError("packed deletions are unpacked before they are encoded");
  }

  unpack(): DeleteEvent[] {
    const { bytes, revision } = this;
    const events: DeleteEvent[] = [];
    for (let at = 0, end = 0; at < bytes.length; at = end) {
      end = at + HEAD_BYTES + bytes.readUInt32LE(at + 4);
      const key = bytes.toString("latin1", at + HEAD_BYTES, end);
      events.push(new DeleteEvent(key, revision.main, bytes.readUInt32LE(at)));
    }
    return events;
  }
}

export function isPacked(event: StoreEvent): event is PackedDeletions {
  return event instanceof PackedDeletions;
}

/** Adds an event to a list of one revision's events. The later deletions of a long list are packed. */
export function appendEvent(events: StoreEvent[], event: StoreEvent): void {
  const { unpackedEventsMin, packedDeletionsMax } = limits;
  if (events.push(event) <= unpackedEventsMin) return;
  if ((event.revision.sub + 1) % packedDeletionsMax !== 0) return;
  let start = events.length;
  while (start > unpackedEventsMin && events[start - 1] instanceof DeleteEvent) start--;
  if (start < events.length - 1) events.push(new PackedDeletions(events.splice(start)));
}

/** The same events, one object for each. */
export function* unpacked(events: Iterable<StoreEvent>): Generator<StoreEvent, void, void> {
  for (const event of events) {
    if (isPacked(event)) yield* event.unpack();
    else yield event;
  }
}

/** How many events an element of a list stands for. */
export function eventCountOf(event: StoreEvent): number {
  return isPacked(event) ? event.count : 1;
}

/** The length of the event's `kv`, without encoding it; of packed deletions, their memory. */
export function kvBytesOf(event: StoreEvent): number {
  if (isPacked(event)) return event.bytes.length;
  return event instanceof DeleteEvent
    ? sizeOfDeleted(event.key, event.revision.main)
    : event.kv.length;
}
