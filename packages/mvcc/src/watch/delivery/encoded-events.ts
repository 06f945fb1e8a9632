import { isPacked } from "../../events/packed-deletions.ts";
import { limits } from "../../limits.ts";
import type { KeyAt, WatchSource } from "../../types.ts";
import { type LoggedEvent, unpackLogged } from "../catch-up/event-log.ts";
import { watchLimits } from "../limits.ts";
import type { ResponseKind } from "../watcher.ts";
import { UnreadEvents } from "./unread-events.ts";

/** The events of one response while they are gathered. */
export class EncodedEvents {
  /** Elements of `WatchResponse.events`. */
  readonly events: Uint8Array[] = [];
  bytes = 0;
  /** The remaining events, once the encoded ones are too long or too many. */
  unread: UnreadEvents | undefined;

  /** No later revision should be added; once there are unread events, none may. */
  get isFull(): boolean {
    return (
      this.unread !== undefined ||
      this.bytes >= watchLimits.catchUpResponseBytesMax ||
      this.events.length >= watchLimits.pieceEventsMax
    );
  }

  /** The revision being added is too long to share a response, and can still be removed. */
  get isTooLongToJoin(): boolean {
    const isLong = this.bytes > watchLimits.joinedRevisionsBytesMax;
    return (
      this.unread === undefined && (isLong || this.events.length >= watchLimits.pieceEventsMax)
    );
  }

  /** Removes all but the first `count` events. Must not be used once there are unread events. */
  keepFirst(count: number): void {
    for (const { length } of this.events.splice(count)) this.bytes -= length;
  }

  add(kind: ResponseKind, logged: LoggedEvent, source: WatchSource): void {
    if (
      this.bytes >= limits.responseReadBytes ||
      this.events.length >= watchLimits.pieceEventsMax
    ) {
      const { event } = logged;
      this.unread ??= new UnreadEvents(
        kind.prevKv ? source.unreadAt(event.revision.main - 1) : undefined,
      );
      this.unread.add(event);
      return;
    }
    const encoded = kind.prevKv ? logged.withPrevious(source) : logged.plain();
    this.events.push(encoded);
    this.bytes += encoded.length;
  }

  /** Yields the same events, prefetching the old values that `add` will read. */
  ahead(events: Iterable<LoggedEvent>, source: WatchSource): Iterable<LoggedEvent> {
    return withPreviousPrefetched(events, source, () => this.unread === undefined);
  }
}

/**
 * Encodes the events of one revision that pass the filters of `kind`.
 * @param encoded has the revision's earlier events
 */
export function encodeEvents(
  kind: ResponseKind,
  events: readonly LoggedEvent[],
  source: WatchSource,
  encoded = new EncodedEvents(),
): EncodedEvents {
  // The old values of a short revision were mostly fetched before, see `WatchHub.readAhead`.
  const isLong = events.length > watchLimits.fetchedEventsMax || events.some(isPackedLogged);
  let wanted: Iterable<LoggedEvent> = isLong ? unpackLogged(passing(kind, events)) : events;
  if (isLong && kind.prevKv) wanted = encoded.ahead(wanted, source);
  for (const logged of wanted) if (passes(kind, logged)) encoded.add(kind, logged, source);
  return encoded;
}

export function passes(kind: ResponseKind, logged: LoggedEvent): boolean {
  return !(logged.event.type === "put" ? kind.noPut : kind.noDelete);
}

function isPackedLogged({ event }: LoggedEvent): boolean {
  return isPacked(event);
}

function passing(kind: ResponseKind, events: readonly LoggedEvent[]): LoggedEvent[] {
  return events.filter((logged) => passes(kind, logged));
}

/**
 * Yields the same events. If the store is cold, it prefetches their previous values in batches:
 * read one by one, each would block the event loop on the disk.
 * @param areWanted false once the values of the later events will not be read now
 */
function* withPreviousPrefetched(
  events: Iterable<LoggedEvent>,
  source: WatchSource,
  areWanted: () => boolean,
): Generator<LoggedEvent, void> {
  let group: LoggedEvent[] = [];
  for (const logged of events) {
    if (group.length === 0 && !(source.isCold && areWanted())) yield logged;
    else if (group.push(logged) === limits.readAheadRecords) {
      yield* prefetched(group, source);
      group = [];
    }
  }
  yield* prefetched(group, source);
}

function prefetched(group: readonly LoggedEvent[], source: WatchSource): readonly LoggedEvent[] {
  const wanted: KeyAt[] = [];
  for (const logged of group) {
    const { key, revision, isCreate } = logged.event;
    if (!isCreate && !logged.isPreviousFetched) wanted.push({ key, main: revision.main - 1 });
    logged.isPreviousFetched = true;
  }
  if (wanted.length > 0) source.readAhead(wanted);
  return group;
}
