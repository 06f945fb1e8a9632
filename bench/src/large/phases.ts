import { BenchError } from "../bench-error.ts";
import { COMPACTION, STEADY_COMPACTION } from "./compaction.ts";
import { FILL } from "./fill.ts";
import { FOLLOWER } from "./follower.ts";
import { lateWatch } from "./late-watch.ts";
import type { Phase } from "./phase.ts";
import { LIST, RANGE } from "./reads.ts";
import { CRASH, RESTART } from "./restart.ts";
import { SNAPSHOT } from "./snapshot.ts";
import { timeLapseOf } from "./time-lapse.ts";
import { updatesFor } from "./updates.ts";
import { watchedChanges } from "./watched.ts";

/**
 * The phases in the order in which they run: the store stays as the fill left it until changes
 * begin. The compaction at a steady rate goes first, because few changes arrive during it, so it
 * leaves hardly any for the other compaction.
 */
export const PHASES: readonly Phase[] = [
  FILL,
  RESTART,
  RANGE,
  LIST,
  STEADY_COMPACTION,
  COMPACTION,
  watchedChanges(),
  lateWatch(),
  SNAPSHOT,
  CRASH,
  FOLLOWER,
];

const namesOf = (phases: readonly Phase[]): string[] => phases.map(({ name }) => name);

/** Those that run unless `--phases` chooses others. */
export const USUAL_PHASE_NAMES = namesOf(PHASES.filter(({ isOptional }) => !isOptional));
export const OPTIONAL_PHASE_NAMES = namesOf(PHASES.filter(({ isOptional }) => isOptional));

/**
 * The phases that `list` names, or the usual ones; always after the fill, which they all need.
 * @param updateMinutes minutes of changes to measure, 0 for none. They run before the compactions,
 *   which would free disk space for them.
 * @throws BenchError "USAGE"
 */
export function findPhases(
  list: string | undefined,
  updateMinutes = 0,
  { isTimeLapse = false } = {},
): readonly Phase[] {
  const names = list?.split(",") ?? USUAL_PHASE_NAMES;
  const unknown = names.find(
    (name) => name !== "updates" && PHASES.every((phase) => phase.name !== name),
  );
  if (unknown !== undefined) {
    const known = namesOf(PHASES).join(", ");
    throw new BenchError("USAGE", `--phases ${unknown}: there are ${known}`);
  }
  if (names.includes("updates") && updateMinutes === 0) {
    throw new BenchError("USAGE", "--phases updates: say how long, as with --updates 60");
  }
  const phaseOf = isTimeLapse ? timeLapseOf : updatesFor;
  const updates = updateMinutes > 0 ? [phaseOf(updateMinutes)] : [];
  return PHASES.flatMap((phase) => [
    ...(phase === STEADY_COMPACTION ? updates : []),
    ...(phase === FILL || names.includes(phase.name) ? [phase] : []),
  ]);
}
