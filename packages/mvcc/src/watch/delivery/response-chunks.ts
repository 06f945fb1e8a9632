import { watchLimits } from "../limits.ts";
import type { ResponsePiece } from "../output.ts";
import { areLarge, type Batch } from "./batch.ts";
import { FRAGMENT_FIELD } from "./wire.ts";

/** The recipient of a batch. */
export interface Addressee {
  readonly idField: Uint8Array;
  /** Size from which the response is split; undefined when it is not. */
  readonly fragmentBytes: number | undefined;
}

/**
 * Yields a batch in chunks, as one response or as fragments. Unread events are read on the way.
 * They are pinned against compaction from the first chunk until the generator ends or is returned.
 * @throws as `RawList.batches`
 */
export function* piecesOf(
  batch: Batch,
  { idField, fragmentBytes }: Addressee,
): Generator<ResponsePiece, void, void> {
  const release = batch.unread?.previous?.keep();
  try {
    const before = [batch.head, idField];
    if (fragmentBytes !== undefined) {
      yield* fragmentsOf(groupsOf(batch), before, fragmentBytes);
      return;
    }
    yield { responseBytes: batch.length + idField.length, parts: before };
    for (const group of groupsOf(batch)) yield { parts: joined(group) };
  } finally {
    release?.();
  }
}

/** The parts of each response, for an output that takes no pieces. */
export function wholeResponses(pieces: Iterable<ResponsePiece>): Uint8Array[][] {
  const responses: Uint8Array[][] = [];
  for (const { responseBytes, parts } of pieces) {
    if (responseBytes !== undefined) responses.push([]);
    for (const part of parts) responses.at(-1)!.push(part);
  }
  return responses;
}

/** Each is below the limit unless one event is above it; all but the last say that more follows. */
function* fragmentsOf(
  groups: Iterable<readonly Uint8Array[]>,
  before: readonly Uint8Array[],
  fragmentBytes: number,
): Generator<ResponsePiece, void, void> {
  const overhead = lengthOf(before) + FRAGMENT_FIELD.length;
  const whole = (parts: readonly Uint8Array[]) => ({ responseBytes: lengthOf(parts), parts });
  let events: Uint8Array[] = [];
  let size = overhead;
  for (const group of groups) {
    for (const event of group) {
      if (events.length > 0 && size + event.length >= fragmentBytes) {
        yield whole([...before, FRAGMENT_FIELD, ...joined(events)]);
        events = [];
        size = overhead;
      }
      events.push(event);
      size += event.length;
    }
    yield { parts: [] };
  }
  yield whole([...before, ...joined(events)]);
}

function* groupsOf({ events, unread }: Batch): Generator<readonly Uint8Array[], void, void> {
  for (let from = 0, to = 0; from < events.length; from = to) {
    for (let bytes = 0; to < events.length && bytes < watchLimits.pieceBytes; to++) {
      bytes += events[to]!.length;
    }
    yield events.slice(from, to);
  }
  if (unread !== undefined) yield* unread.groups();
}

function joined(events: readonly Uint8Array[]): readonly Uint8Array[] {
  const bytes = lengthOf(events);
  return areLarge(events, bytes) ? events : [Buffer.concat(events, bytes)];
}

function lengthOf(parts: readonly Uint8Array[]): number {
  return parts.reduce((sum, { length }) => sum + length, 0);
}
