import { mvccpb } from "@kvorum/api";
import type { KeyValue, WatchEvent } from "../responses.ts";

interface AnyChange {
  readonly key: Buffer;
  /** The revision that made the change. */
  readonly revision: number;
  /** The key-value pair before the change, if there was one and the watch has `prevKv` set. */
  readonly previous: KeyValue | undefined;
}

/** A key was put. */
export interface PutChange extends AnyChange {
  readonly kind: "put";
  readonly value: Buffer;
  /** Whether the key was not there before. */
  readonly isNew: boolean;
  /** The lease that the key is attached to; 0n for none. */
  readonly lease: bigint;
}

/** A key was deleted, by a request or because its lease has ended. */
export interface DeleteChange extends AnyChange {
  readonly kind: "delete";
}

/** What happened to one key. */
export type Change = PutChange | DeleteChange;

/** Converts watch events to changes. */
export function changesOf(events: readonly WatchEvent[]): Change[] {
  return events.map(({ type, kv, prevKv }) => {
    const { key, value, modRevision, createRevision, lease } = kv!;
    const common = { key, revision: modRevision, previous: prevKv };
    if (type === mvccpb.Event_EventType.DELETE) return { kind: "delete", ...common };
    return { kind: "put", ...common, value, isNew: createRevision === modRevision, lease };
  });
}
