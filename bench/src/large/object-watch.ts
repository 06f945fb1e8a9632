import { nodeClock } from "@kvorum/base/node";
import { LatencyHistogram } from "../load/latency-histogram.js";
import { eventFault } from "../objects/object-events.js";
import type { StoredObjects } from "../objects/stored-objects.js";
import type { ClientConnection } from "../wire/connection.js";
import { WatchCall } from "../workloads/watch-call.js";
import { REGISTRY } from "./check-objects.js";

/** A watch that is behind and gets nothing for so long has lost events. */
const SILENCE_MS = 10_000;
const LOOK_EVERY_MS = 5;

/** A watch of all objects, which checks each event. */
export class ObjectWatch {
  readonly faults: Record<string, number> = {};
  /** From the start of the nth change to the nth event: each change makes one. */
  readonly latencies = new LatencyHistogram();
  readonly #objects: StoredObjects;
  readonly #begunMs: number[] = [];
  #events = 0;

  constructor(objects: StoredObjects) {
    this.#objects = objects;
  }

  /** How many have come. */
  get events(): number {
    return this.#events;
  }

  /** @param startRevision that of the first change; 0 if it is still to come */
  open(connection: ClientConnection, startRevision = 0): Promise<void> {
    return new Promise((onReady) => {
      const call = new WatchCall({
        ...REGISTRY,
        watchers: 1,
        prevKv: true,
        startRevision,
        onReady,
        onEvent: (event) => this.#note(eventFault(this.#objects, event)),
        onEvents: (count, { arrivedMs }) => this.#arrived(count, arrivedMs),
        onFault: (fault) => {
          this.#note(fault);
          // A watch that was refused never gets ready.
          onReady();
        },
      });
      connection.start(call);
      connection.flush();
    });
  }

  changeBegins(): void {
    this.#begunMs.push(nodeClock.nowMs());
  }

  /** Resolves when so many events have come, or none comes any more. */
  async until(events: number): Promise<void> {
    for (let silentMs = 0; this.#events < events && silentMs < SILENCE_MS; ) {
      const before = this.#events;
      await new Promise<void>((resolve) => nodeClock.after(LOOK_EVERY_MS, resolve));
      silentMs = this.#events === before ? silentMs + LOOK_EVERY_MS : 0;
    }
    if (this.#events < events) this.#note(`${this.#events} events have come of ${events} changes`);
  }

  #arrived(count: number, arrivedMs: number): void {
    for (let i = 0; i < count; i++) {
      const begunMs = this.#begunMs[this.#events++];
      if (begunMs === undefined) this.#note("an event of no change");
      else this.latencies.record(arrivedMs - begunMs);
    }
  }

  #note(fault: string | undefined): void {
    if (fault !== undefined) this.faults[fault] = (this.faults[fault] ?? 0) + 1;
  }
}
