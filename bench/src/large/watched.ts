import { createPrng } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { connectAll } from "../load/connect-all.js";
import { LatencyHistogram } from "../load/latency-histogram.js";
import { type LoadResult, sumOfErrors } from "../load/load-result.js";
import type { Operation } from "../load/operation.js";
import { nextChange } from "../objects/cluster-life.js";
import { eventFault } from "../objects/object-events.js";
import type { StoredObjects } from "../objects/stored-objects.js";
import type { ClientConnection } from "../wire/connection.js";
import { WatchCall } from "../workloads/watch-call.js";
import { REGISTRY } from "./check-objects.js";
import { runObjectLoad } from "./object-load.js";
import type { Phase, PhaseContext } from "./phase.js";

/** A watch that is behind and gets nothing for so long has lost events. */
const SILENCE_MS = 10_000;
const LOOK_EVERY_MS = 5;

/**
 * Changes as an API server meets them: it watches all with `prev_kv`, so that each one makes the server
 * read the value before it. The rate counts the time until the watch has the last event.
 */
export function watchedChanges(count = 50_000): Phase {
  return {
    name: "watched",
    title: "the changes of a cluster, with a watch that gets each old value",
    run: (context) => runWatched(context, count),
  };
}

async function runWatched({ load, objects }: PhaseContext, count: number): Promise<LoadResult> {
  const [connection] = await connectAll(load, 1);
  try {
    const watch = new ObjectWatch(objects);
    await watch.open(connection!);
    const prng = createPrng(load.seed + 2);
    const choose = (): Operation => {
      watch.changeBegins();
      return nextChange(objects, prng);
    };
    const before = objects.putBytes;
    const startMs = nodeClock.nowMs();
    let left = count;
    const changes = await runObjectLoad({ load, choose, goesOn: () => --left > 0 });
    await watch.until(changes.count);
    return {
      ...changes,
      ratePerSecond: changes.count / ((nodeClock.nowMs() - startMs) / 1000),
      errors: sumOfErrors(changes.errors, watch.faults),
      putBytes: objects.putBytes - before,
      figures: { eventP99Us: watch.latencies.summary().p99Us },
    };
  } finally {
    connection!.close();
  }
}

/** A watch of all objects, which checks each event. */
class ObjectWatch {
  readonly faults: Record<string, number> = {};
  /** From the start of the nth change to the nth event: each change makes one. */
  readonly latencies = new LatencyHistogram();
  readonly #objects: StoredObjects;
  readonly #begunMs: number[] = [];
  #events = 0;

  constructor(objects: StoredObjects) {
    this.#objects = objects;
  }

  open(connection: ClientConnection): Promise<void> {
    return new Promise((onReady) => {
      const call = new WatchCall({
        ...{ ...REGISTRY, watchers: 1, prevKv: true, onReady },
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
