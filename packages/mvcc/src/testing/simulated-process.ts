// For tests that run a store on a simulated clock, and kill it.
import { BUCKETS, createMemoryEngine, MemoryDisk } from "@kvorum/backends";
import type { Clock, SimulatedClock } from "@kvorum/base";

/** Runs the clock until the promise settles. */
export async function settled<Value>(
  clock: SimulatedClock,
  promise: Promise<Value>,
): Promise<Value> {
  let isSettled = false;
  const settle = () => {
    isSettled = true;
  };
  promise.then(settle, settle);
  for (let ms = 0; !isSettled; ms++) {
    if (ms > 10_000) throw new Error("nothing happened for ten simulated seconds");
    await clock.run(1);
  }
  return promise;
}

/** The clock of one process: its timers end with it. */
export function mortal(world: Clock, process: { readonly isOver: boolean }): Clock {
  const alive = (callback: () => void) => () => {
    if (!process.isOver) callback();
  };
  return {
    wallMs: () => world.wallMs(),
    nowMs: () => world.nowMs(),
    after: (delayMs, callback) => world.after(delayMs, alive(callback)),
    every: (periodMs, callback) => world.every(periodMs, alive(callback)),
    soon: (callback) => world.soon(alive(callback)),
  };
}

/** A disk with the same records in "/db". */
export async function copyOf(disk: MemoryDisk): Promise<MemoryDisk> {
  const copy = new MemoryDisk();
  const from = await createMemoryEngine({ disk }).open({ directory: "/db" });
  const into = await createMemoryEngine({ disk: copy }).open({ directory: "/db" });
  const view = await from.view();
  for (const bucket of BUCKETS) {
    for await (const { keys, values } of view.scan(bucket)) {
      await into.commit(keys.map((key, i) => ({ bucket, key, value: values[i]! })));
    }
  }
  await view.close();
  await from.close();
  await into.close();
  return copy;
}
