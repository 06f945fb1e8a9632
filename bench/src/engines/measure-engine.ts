import { mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { Engine } from "@kvorum/backends";
import { nodeFileSystem } from "@kvorum/base/node";
import { counterChanges } from "../compare/run-record.ts";
import { CheckedStore, COMMIT_BYTES_MAX, COMMIT_RECORDS_MAX } from "./checked-store.ts";
import type { EngineTask, StepContext, StepResult } from "./step.ts";
import { ENGINE_STEPS } from "./steps.ts";

/** Runs a step, and records its result. */
export type RunStep = (name: string, measure: () => Promise<StepResult>) => Promise<void>;

/**
 * Does to new stores what a member does. Every engine makes the same writes, so each step finds the
 * same records.
 * @throws what `CheckedStore` throws
 */
export async function measureEngine(
  engine: Engine,
  task: EngineTask,
  runStep: RunStep,
): Promise<void> {
  let context: StepContext | undefined;
  for (const { name, needsControl, startsAnew, run } of ENGINE_STEPS) {
    if (name !== (task.only ?? name)) continue;
    if (needsControl && !engine.capabilities.persistent) continue;
    await runStep(name, async () => {
      if (startsAnew && context !== undefined) {
        rmSync(context.directory, { recursive: true });
        // Otherwise the new store's first sync would commit this removal to the journal.
        await nodeFileSystem.syncDirectory(task.directory);
        context = undefined;
      }
      context ??= await newStore(engine, task);
      const before = context.store.counters();
      const result = await run(context);
      return { ...result, counters: counterChanges(before, context.store.counters()) };
    });
  }
}

async function newStore(engine: Engine, task: EngineTask): Promise<StepContext> {
  const options = { ...task, engine, directory: mkdtempSync(join(task.directory, "store-")) };
  const store = await CheckedStore.open(options);
  // A small store gets smaller commits, so that it has five of them.
  const commitRecords = Math.ceil(
    Math.min(COMMIT_RECORDS_MAX, COMMIT_BYTES_MAX / store.recordBytes, task.keyCount / 5),
  );
  return { ...options, store, commitRecords };
}
