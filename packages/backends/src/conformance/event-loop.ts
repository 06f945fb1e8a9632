import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import type { Backend, Op } from "../port.js";
import type { ConformanceContext } from "./context.js";
import { revisionKey } from "./model.js";

const NAME = "the event loop goes on while a commit is written";
const COMMITS = 12;
const COMMIT_RECORDS = 50;

/**
 * A commit waits for the medium, and other requests must not wait with it. How long that takes says
 * nothing, on any machine; so the longest time in which the event loop stood still is compared with
 * the time of the commit itself. Most commits decide: one alone may have had bad luck.
 */
export function testEventLoop(context: ConformanceContext): void {
  context.testStore(NAME, async (store, directory) => {
    if (!existsSync(directory)) return context.skip("the engine keeps no files");
    let held = 0;
    for (let i = 0; i < COMMITS; i++) if (await holdsUp(store, i)) held++;
    assert.ok(
      held < 0.9 * COMMITS,
      `${held} of ${COMMITS} commits held up the event loop for all of their time: every request ` +
        "of a member waits with them. Write asynchronously, or in a worker thread, as " +
        "defineEngine does when it is given `module: import.meta.url`",
    );
  });
}

async function holdsUp(store: Backend, number: number): Promise<boolean> {
  const ops = Array.from({ length: COMMIT_RECORDS }, (_, sub): Op => {
    return { bucket: "key", key: revisionKey(number, sub), value: Buffer.alloc(100, sub) };
  });
  let last = performance.now();
  let longestMs = 0;
  const turn = (): void => {
    const now = performance.now();
    longestMs = Math.max(longestMs, now - last);
    last = now;
  };
  let isRunning = true;
  const tick = (): void => {
    turn();
    if (isRunning) setImmediate(tick);
  };
  setImmediate(tick);
  const start = last;
  await store.commit(ops);
  isRunning = false;
  turn();
  return longestMs > 0.9 * (last - start);
}
