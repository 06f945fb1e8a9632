import assert from "node:assert/strict";
import type { ConformanceContext } from "../../context.ts";
import { withoutNumbers } from "../assertions.ts";
import { CrashingStore } from "../crash/crashing-store.ts";
import { BALLAST, USUAL } from "../crash/kills.ts";
import type { Step } from "../crash/round.ts";
import { NAME_CALLS, PLAIN_WRITE_CALLS } from "./strace.ts";
import { TracedWriter, testTraced } from "./traced-writer.ts";
import { WORKLOAD } from "./workload.ts";

/**
 * The writer is killed during these steps, and the recovery that follows is traced. These kills
 * leave the most work for recovery: the leftovers of a defragmentation, and a torn write.
 */
const INTERRUPTED: readonly (readonly [what: string, steps: readonly Step[]])[] = [
  ["a defragmentation", [{ ...BALLAST, puts: 1_000 }, "defragment"]],
  ["a commit", [USUAL, { ...USUAL, puts: 6, valueBytes: 1_000_000 }]],
];

/**
 * Checks kills while the engine creates a store, and while it recovers one from an earlier kill.
 */
export function testKilledOpen(context: ConformanceContext): void {
  const stopsAfter = `${NAME_CALLS}|${PLAIN_WRITE_CALLS}`;
  testTraced(context, "a trace of creation: each kill leaves a usable store", (engine, directory) =>
    killAtEachChange(new TracedWriter(context, engine, directory), {
      steps: ["close"],
      stopsAfter,
      commitsAfterCrash: true,
    }),
  );

  testTraced(context, "a trace of recovery: no kill loses a commit", async (engine, directory) => {
    for (const [i, [what, steps]] of INTERRUPTED.entries()) {
      const store = new CrashingStore(context, `${directory}-${i}`);
      const cost = (await store.crash(`a kill right after ${what}`, steps))!;
      await store.crash(`a kill during ${what}`, steps, { progress: { fraction: 0.4, of: cost } });
      const writer = new TracedWriter(context, engine, `${directory}-${i}`, store.ledger);
      await killAtEachChange(writer, { steps: ["close"], stopsAfter, commitsAfterCrash: false });
    }
  });
}

/** Checks kills while the engine rotates or merges its files under a load of commits. */
export function testKilledMerges(context: ConformanceContext): void {
  testTraced(context, "a trace of 42 MB of commits: no kill loses one", (engine, directory) => {
    const writer = new TracedWriter(context, engine, directory);
    const steps = WORKLOAD.slice(0, WORKLOAD.indexOf("reopen"));
    return killAtEachChange(writer, { steps, stopsAfter: NAME_CALLS, commitsAfterCrash: false });
  });
}

interface Kills {
  readonly steps: readonly Step[];
  /** See `Tampering.stopsAfter`. */
  readonly stopsAfter: string;
  /** Whether each crash image must also accept a new commit, and keep it when it is reopened. */
  readonly commitsAfterCrash: boolean;
}

/**
 * Simulates a kill at each kind of file change, and checks the store that it would leave. If the
 * first step is "close", the kills fall within the open and that close. Otherwise they fall within
 * the steps, and plain writes are skipped.
 */
function killAtEachChange(writer: TracedWriter, kills: Kills): Promise<void> {
  const killsOpen = kills.steps[0] === "close";
  const counts = new Map<string, number>();
  const onStop = async (): Promise<void> => {
    const { change, step } = writer;
    if (change === "" || change.startsWith("sync")) return;
    if (!killsOpen && (step.number === 0 || change.startsWith("write"))) return;
    // The first and the second change of each kind are tried. A merge that has removed one of its
    // input files leaves a different state than one that has removed two.
    const kind = `${step.name}: ${withoutNumbers(change)}`;
    counts.set(kind, (counts.get(kind) ?? 0) + 1);
    if (!writer.isNew([counts.get(kind) === 1 ? kind : `${kind} again`])) return;
    const wrong = await writer.crash("nothing", kills);
    if (wrong !== undefined) assert.fail(`after a kill ${writer.moment}:\n${wrong}`);
  };
  return writer.run({ ...kills, onStop });
}
