import { nodeClock } from "@kvorum/base/node";
import { Tally } from "../load/tally.js";
import { eventFault } from "../objects/object-events.js";
import type { StoredObjects } from "../objects/stored-objects.js";
import type { ClientConnection } from "../wire/connection.js";
import { awaitEvents, openWatch } from "../workloads/watching.js";
import { REGISTRY } from "./check-objects.js";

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
