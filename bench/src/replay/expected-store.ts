import { mvccpb } from "@kvorum/api";
import { bytesToLatin1 } from "@kvorum/base";
import { type Change, type ChangeLog, type KeyState, PASS_SUFFIX } from "./change-log.ts";

/** A state that a key has had, or will have once its write is acknowledged. */
export interface State extends KeyState {
  /** 0 until the write's response or its event tells it. */
  revision: number;
  next?: State;
}

export interface Key {
  readonly bytes: Buffer;
  /** How many watchers get its events. */
  readonly watchers: number;
  /** Its state when the watches began. */
  first: State;
  last: State;
}

export interface Write {
  readonly key: Key;
  readonly before: State;
  readonly after: State;
}

const ABSENT = { value: undefined, version: 0, lease: 0n, revision: 0 };

/** What one server must hold in the course of a replay. No fault's text names a key or a value. */
export class ExpectedStore {
  readonly keys = new Map<string, Key>();
  /** The leases that were granted in place of the change log's. */
  readonly leases = new Map<bigint, bigint>();
  /** Keys that were created, less those that were deleted. */
  addedKeys = 0;
  readonly #changeLog: ChangeLog;
  readonly #watchersByName: ReadonlyMap<string, number>;

  constructor(changeLog: ChangeLog, watchersByName: ReadonlyMap<string, number>) {
    this.#changeLog = changeLog;
    this.#watchersByName = watchersByName;
  }

  /** Notes the next change. Keys that are older than the change log change in place. */
  plan({ name, value, lease }: Change, pass: number): Write {
    const restored = this.#changeLog.olderKeys.get(name);
    const ownName = restored === undefined ? name + PASS_SUFFIX + pass : name;
    let key = this.keys.get(ownName);
    if (key === undefined) {
      const [bytes, first] = [Buffer.from(ownName, "latin1"), { ...(restored ?? ABSENT) }];
      key = { bytes, watchers: this.#watchersByName.get(name)!, first, last: first };
      this.keys.set(ownName, key);
    }
    const before = key.last;
    const version = value === undefined ? 0 : before.version + 1;
    key.last = before.next = { value, version, lease: this.leases.get(lease) ?? 0n, revision: 0 };
    this.addedKeys += Number(value !== undefined) - Number(before.value !== undefined);
    return { key, before, after: key.last };
  }

  /** Call it before watches begin, while no write is under way. */
  forgetPast(): void {
    for (const key of this.keys.values()) key.first = key.last;
  }

  /** @param seen the last state of each key that this event's watcher got; it is updated */
  eventFault({ type, kv, prevKv }: mvccpb.Event, seen: Map<Key, State>): string | undefined {
    const key = kv && this.keys.get(bytesToLatin1(kv.key));
    const before = key && (seen.get(key) ?? key.first);
    const after = before?.next;
    if (!kv || !key || !before || !after) return "an event tells a change that was not made";
    seen.set(key, after);
    after.revision ||= kv.modRevision;
    const isDeletion = type === mvccpb.Event_EventType.DELETE;
    if (kv.modRevision !== after.revision || !matches(isDeletion ? undefined : kv, key, after)) {
      return "an event differs from its write";
    }
    return matches(prevKv, key, before) ? undefined : "an event has a wrong previous value";
  }
}

/** Whether a server's record, or its lack of one, is the key in this state. */
export function matches(record: mvccpb.KeyValue | undefined, key: Key, state: State): boolean {
  if (record === undefined || state.value === undefined) return !record && !state.value;
  return (
    record.modRevision === state.revision &&
    record.version === state.version &&
    record.lease === state.lease &&
    key.bytes.equals(record.key) &&
    state.value.equals(record.value)
  );
}
