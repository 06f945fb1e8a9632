import type { RawKeyValue } from "@kvorum/api";
import type { MainRevision } from "@kvorum/base";
import { KeyValueReader } from "../record/key-value.ts";
import type { Revision, RevisionEvents, StoreEvent } from "../types.ts";
import { encodeEventField } from "../watch/delivery/wire.ts";
import { DeleteEvent } from "./delete-event.ts";

/** The event that a stored record stands for; takes over `record`. */
export function storedEvent(
  revision: Revision,
  record: RawKeyValue,
  isTombstone: boolean,
): StoreEvent {
  if (!isTombstone) return new StoredPut(revision, record);
  return new DeleteEvent(reader.read(record).keyText(), revision.main, revision.sub);
}

/** As `storedEvent`, for a borrowed record. Its one copy is also the event's wire bytes. */
export function copiedEvent(
  revision: Revision,
  record: RawKeyValue,
  isTombstone: boolean,
): StoreEvent {
  const event = storedEvent(revision, record, isTombstone);
  if (event instanceof StoredPut) {
    event.field = encodeEventField(event, undefined);
    event.kv = event.field.subarray(event.field.length - record.length);
  }
  return event;
}

/**
 * A class, not a literal: once the first hundred objects of a literal have survived a collection,
 * as those of one read do, V8 allocates all later ones in the old generation. The records that they
 * hold would then be freed only by full collections.
 */
class StoredPut implements StoreEvent {
  readonly type = "put";
  readonly key: string;
  readonly revision: Revision;
  kv: RawKeyValue;
  field: Uint8Array | undefined;
  readonly isCreate: boolean;

  constructor(revision: Revision, record: RawKeyValue) {
    this.key = reader.read(record).keyText();
    this.revision = revision;
    this.kv = record;
    this.isCreate = reader.createRevision === revision.main;
  }
}

/** The events of one revision while they are read; see `StoredPut` for why it is a class. */
export class StoredRevision implements RevisionEvents {
  readonly main: MainRevision;
  readonly events: StoreEvent[] = Array.of();

  constructor(main: MainRevision) {
    this.main = main;
  }
}

const reader = new KeyValueReader();
