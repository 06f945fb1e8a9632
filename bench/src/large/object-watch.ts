import { nodeClock } from "@kvorum/base/node";
import { ProtoScan } from "../load/proto-scan.ts";
import { Tally } from "../load/tally.ts";
import { type Bytes, type ReadObject, readObject } from "../objects/object-reads.ts";
import type { StoredObjects } from "../objects/stored-objects.ts";
import type { ClientConnection } from "../wire/connection.ts";
import { awaitEvents, openWatch } from "../workloads/watch/watching.ts";
import { REGISTRY } from "./check-objects.ts";

/** A watch of all objects, which checks each event. */
export class ObjectWatch {
  /** A latency runs from the start of the nth change to the nth event: each change makes one. */
  readonly tally = new Tally(Number.POSITIVE_INFINITY);
  /** How many have come. */
  events = 0;
  readonly #objects: StoredObjects;
  readonly #begunMs: number[] = [];

  constructor(objects: StoredObjects) {
    this.#objects = objects;
  }

  /** @param startRevision that of the first change; 0 if it is still to come */
  open(connection: ClientConnection, startRevision = 0): Promise<void> {
    return openWatch(connection, {
      ...REGISTRY,
      watchers: 1,
      prevKv: true,
      startRevision,
      onEvent: (event) => {
        const begunMs = this.#begunMs[this.events++];
        const fault =
          begunMs === undefined ? "an event of no change" : eventFault(this.#objects, event);
        if (fault === undefined) this.tally.latencies.record(connection.arrivedMs - begunMs!);
        else this.tally.error(fault);
      },
      onEvents: () => undefined,
      onFault: (fault) => this.tally.error(fault),
    });
  }

  changeBegins(): void {
    this.#begunMs.push(nodeClock.nowMs());
  }

  /** Resolves to the errors when so many events have come, or none comes any more. */
  async until(events: number): Promise<Record<string, number>> {
    await awaitEvents(this.tally, () => events - this.events);
    return Object.fromEntries(this.tally.errors);
  }
}

const scan = new ProtoScan();

/**
 * What is wrong with an event of a watch with `prev_kv`: `type = 1`, `kv = 2`, `prev_kv = 3`. Both
 * values are compared with what was put, and the old one must be the version before the new one.
 */
export function eventFault(
  objects: StoredObjects,
  { bytes, start, end }: Bytes,
): string | undefined {
  let isDeletion = false;
  let now: ReadObject | undefined;
  let before: ReadObject | undefined;
  scan.reset(bytes, start, end);
  while (scan.next()) {
    const record = { bytes, start: scan.start, end: scan.end };
    if (scan.field === 1) isDeletion = scan.varint === 1;
    else if (scan.field === 2) now = readObject(objects, record);
    else if (scan.field === 3) before = readObject(objects, record);
  }
  if (now === undefined) return "an event without its key";
  // A deletion's event has only the key.
  if (!isDeletion && now.fault !== undefined) return now.fault;
  if (before === undefined) return now.version === 1 ? undefined : "an event without the old value";
  if (before.number !== now.number) return "an event with the old value of another object";
  // The response to a deletion leaves the count of an object's puts as it was.
  const version = isDeletion ? objects.versionOf(now.number) : now.version - 1;
  return before.version === version ? before.fault : "an event with an older value than the last";
}
