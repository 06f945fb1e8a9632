import { join } from "node:path";
import type { Engine } from "@kvorum/backends";
import { type ConformanceContext, Violation } from "../../context.ts";
import { withoutNumbers } from "../assertions.ts";
import { type Call, pathOf } from "./strace.ts";
import { TracedWriter, testTraced } from "./traced-writer.ts";
import { SHORT_WORKLOAD, STEPS_AFTER_ERROR } from "./workload.ts";

/** Each trial starts a process, so their number is limited. */
const TRIALS_MAX = 4;

/**
 * Makes the first write to a new file fail with ENOSPC, and lets all later writes succeed. A disk
 * that stays full would not do: a later write would fail too, and hide that the engine ignored the
 * first error.
 */
export function testFailedWrite(context: ConformanceContext): void {
  testTraced(context, "a trace with a failed write: no commit is lost", async (engine, path) => {
    const targets = await rehearse(context, engine, path);
    if (targets.length === 0) context.skip("the engine writes to no new file once it is open");
    for (const [i, { name, step }] of targets.slice(0, TRIALS_MAX).entries()) {
      const directory = `${path}-${i}`;
      const writer = new TracedWriter(context, engine, directory);
      const steps = SHORT_WORKLOAD.slice(0, step.number + STEPS_AFTER_ERROR);
      await writer.run({ steps: [...steps, "close"], fullAt: join(directory, name) });
      const wrong = await writer.crash("nothing");
      if (wrong === undefined) continue;
      const seen = `a write to ${name} failed with ENOSPC during ${step.name}. After a restart`;
      throw new Violation(`${seen}:\n${wrong}`, {
        likelyCause: "the error is ignored, or the incomplete file is used later",
      });
    }
  });
}

/**
 * Runs the workload without failures, to find one file of each kind that the engine first writes to
 * after it has opened the store.
 */
async function rehearse(context: ConformanceContext, engine: Engine, directory: string) {
  const writer = new TracedWriter(context, engine, directory);
  const written = new Set<string>();
  const targets = new Map<string, { name: string; step: TracedWriter["step"] }>();
  const onResult = (call: Call): void => {
    const path = call.name.includes("write") ? pathOf(call.args[0]!) : undefined;
    if (path === undefined || !writer.model.isInside(path) || written.has(path)) return;
    written.add(path);
    const [name, { step }] = [writer.model.nameOf(path), writer];
    const kind = `${step.name} ${withoutNumbers(name)}`;
    if (step.number > 0 && !targets.has(kind)) targets.set(kind, { name, step });
  };
  await writer.run({ steps: SHORT_WORKLOAD.slice(0, SHORT_WORKLOAD.indexOf("reopen")), onResult });
  return [...targets.values()];
}
