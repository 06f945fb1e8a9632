import { createPrng } from "@kvorum/base";
import type { ConformanceContext } from "../../context.ts";
import { CrashingStore, MEASURABLE_BYTES } from "./crashing-store.ts";
import type { Commits, Step } from "./round.ts";

/** A commit like those of a member under a light load. */
export const USUAL: Commits = { puts: 200, valueBytes: 300, deletes: true, setsIndex: true };
/** A commit of 3 MB that deletes nothing, so that a defragmentation has something to copy. */
export const BALLAST: Commits = { puts: 3_000, valueBytes: 1_000 };

/**
 * A member's commits usually end at 10,000 operations or 8 MiB, but a revision is never split, and
 * one request may delete any number of keys. So one of these commits has 120,000 operations, and
 * the other has 36 MiB.
 */
const MANY_OPERATIONS: Commits = { ...USUAL, puts: 60_000, valueBytes: 20 };
const MANY_BYTES: Commits = { ...USUAL, puts: 24, valueBytes: 1_572_864 };

/** If every kill came after its step had ended, up to this many more are tried, each earlier. */
const RETRIES_MAX = 5;

/** A series of kills of one store. */
interface Plan {
  readonly what: string;
  /** The steps that only the first child takes, before `steps`. */
  readonly setup: readonly Step[];
  /** The steps that each child takes. It is killed during the last one. */
  readonly steps: readonly Step[];
  /** The number of kills that are spread over the last step's progress. */
  readonly kills: number;
  /** The maximum number of kills that are placed between the last step's calls to node:fs. */
  readonly callKillsMax: number;
}

export function testKills(context: ConformanceContext): void {
  const stream = { ...USUAL, times: 30 };
  define(
    context,
    "a process killed during commits and defragmentations loses nothing that settled",
    [
      {
        what: "a series of commits",
        setup: [USUAL, "reopen"],
        steps: [stream],
        kills: 3,
        callKillsMax: 0,
      },
      {
        what: "commits beside a defragmentation",
        setup: [
          { ...BALLAST, puts: 300 },
          { ...USUAL, deletes: false },
        ],
        steps: ["keep defragmenting", stream],
        kills: 2,
        callKillsMax: 0,
      },
    ],
  );
}

export function testAtomicity(context: ConformanceContext): void {
  const plan = (what: string, commit: Commits): Plan => {
    return { what, setup: [commit], steps: [commit], kills: 3, callKillsMax: 1 };
  };
  define(context, "a kill leaves all of a commit's operations or none", [
    // A small commit ends too soon for the parent to kill it, so the child kills itself.
    { ...plan("a small commit", USUAL), kills: 0, callKillsMax: 3 },
    plan("a commit of 120,000 operations", MANY_OPERATIONS),
  ]);
  define(context, "a kill leaves all of a commit's bytes or none", [
    plan("a commit of 36 MiB", MANY_BYTES),
  ]);
}

export function testKilledDefragmentation(context: ConformanceContext): void {
  const garbage = { ...BALLAST, deletes: true };
  define(context, "a kill during a defragmentation changes no record", [
    {
      what: "a defragmentation",
      setup: [BALLAST, BALLAST],
      steps: [garbage, "defragment"],
      kills: 3,
      callKillsMax: 6,
    },
  ]);
}

function define(context: ConformanceContext, name: string, plans: readonly Plan[]): void {
  context.testSlow(name, async (engine, directory) => {
    context.skipUnlessPersistent(engine);
    for (const [i, plan] of plans.entries()) await killDuring(context, `${directory}-${i}`, plan);
  });
}

/**
 * Runs the steps once to measure them, and then kills further runs at various points. Each child
 * checks what the previous kill has left.
 */
async function killDuring(context: ConformanceContext, directory: string, plan: Plan) {
  const { what, setup, steps, kills, callKillsMax } = plan;
  const prng = createPrng(context.seed);
  const store = new CrashingStore(context, directory);
  const cost = (await store.crash(`a kill right after ${what}`, [...setup, ...steps]))!;
  let hits = 0;
  const killAt = async (fraction: number): Promise<void> => {
    const progress = { fraction, of: cost };
    if ((await store.crash(`a kill during ${what}`, steps, { progress })) === undefined) hits++;
  };
  // The last kill is near the step's end, to catch an engine that splits a small remainder off a
  // commit.
  for (let i = 1; i <= kills; i++) await killAt((i - 0.1 - 0.25 * prng.float()) / kills);
  for (const call of callsToCrashAt(cost.calls).slice(0, callKillsMax)) {
    if ((await store.crash(`a kill during ${what}`, steps, { call })) === undefined) hits++;
  }
  for (let i = 1; kills > 0 && hits === 0 && i <= RETRIES_MAX; i++) await killAt(0.3 / 2 ** i);
  // The steps run once more to their end. They must not pick up the leftovers of the killed runs.
  if (hits > 0) await store.crash(`kills during ${what}, and a complete one`, steps);
  await store.verify();
  if (kills === 0 || hits > 0) return;
  // An engine that reuses free pages, as LMDB does, may have no `compact` function.
  if (steps.at(-1) === "defragment" && cost.writtenBytes < MEASURABLE_BYTES) {
    context.skip("a defragmentation writes nothing");
  }
  context.cannotCheck(`${what} always ended before the kill`);
}

/**
 * Orders the calls to crash before, the most revealing first. The middle call comes first, because
 * it lies between the parts of a split commit. The others follow from the last one backwards,
 * because files are swapped at the end. Call 1 is left out, since nothing has changed before it.
 */
function callsToCrashAt(calls: number): number[] {
  const fromLast = Array.from({ length: calls }, (_, i) => calls - i);
  return [...new Set([Math.floor(calls / 2) + 1, ...fromLast])].filter((call) => call > 1);
}
