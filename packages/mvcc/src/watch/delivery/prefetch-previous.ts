import { limits } from "../../limits.js";
import type { KeyAt, WatchSource } from "../../types.js";
import type { LoggedEvent } from "../catch-up/event-log.js";

/**
 * Yields the same events. If the store is cold, it prefetches their previous values in batches:
 * read one by one, each would block the event loop on the disk.
 * @param areWanted false once the values of the later events will not be read now
 */
export function* withPreviousPrefetched(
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
