import { existsSync } from "node:fs";
import type { Backend, DefinedEngine, Engine, Op } from "@kvorum/backends";
import { type ConformanceContext, Violation } from "../context.ts";
import { revisionKey } from "./model.ts";

const NAME = "the event loop goes on while a commit is written";
const COMMITS = 12;
const COMMIT_RECORDS = 50;

/**
 * Checks that a commit waiting for the disk does not block other requests. Absolute times depend on
 * the machine, so the longest event loop stall is compared with the commit's own duration. A single
 * commit may be unlucky, so the check fails only if at least 90% of the commits stall the loop.
 */
export function testEventLoop(context: ConformanceContext): void {
  context.testStore(NAME, async (store, directory) => {
    if (!existsSync(directory)) return context.skip("the engine keeps no files");
    let held = 0;
    for (let i = 0; i < COMMITS; i++) if (await holdsUp(store, i)) held++;
    if (held < 0.9 * COMMITS) return;
    const seen =
      `${held} of ${COMMITS} commits held up the event loop for all of their time: every request ` +
      "of a member waits with them";
    throw new Violation(seen, { likelyCause: causeOf(await context.engine()) });
  });
}

function causeOf(engine: Engine): string {
  const { definition } = engine as Partial<DefinedEngine>;
  if (definition === undefined) return "commit waits for the disk in the caller's thread";
  if (definition.module !== undefined) return "afterWrite or get waits for the disk or for a lock";
  return (
    "write waits for the disk in the caller's thread, even if it returns a promise. Use the " +
    "library's asynchronous calls, or set `module: import.meta.url`"
  );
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
