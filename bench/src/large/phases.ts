import { BenchError } from "../bench-error.js";
import { COMPACTION, STEADY_COMPACTION } from "./compaction.js";
import { FILL } from "./fill.js";
import { FOLLOWER } from "./follower.js";
import { LIST } from "./list.js";
import type { Phase } from "./phase.js";
import { RANGE } from "./read.js";
import { CRASH, RESTART } from "./restart.js";
import { SNAPSHOT } from "./snapshot.js";
import { timeLapseOf } from "./time-lapse.js";
import { updatesFor } from "./updates.js";
import { watchedChanges } from "./watched.js";

/**
 * In the order in which they run: the store is as the filling left it until changes begin. Few changes
 * come during the compaction at a steady rate, so it goes first and leaves the other hardly any.
 */
export const PHASES: readonly Phase[] = [
  ...[FILL, RESTART, RANGE, LIST, STEADY_COMPACTION, COMPACTION],
  ...[watchedChanges(), SNAPSHOT, CRASH, FOLLOWER],
];

/**
 * Those that a list names, or all; behind the filling, which all need.
 * @param updateMinutes of changes that are measured before the compaction, which would leave them
 *   room on the disk; 0 is none
 * @throws BenchError "USAGE"
 */
export function findPhases(
  list: string | undefined,
  updateMinutes = 0,
  { isTimeLapse = false } = {},
): readonly Phase[] {
  const names = list?.split(",") ?? PHASES.map(({ name }) => name);
  const unknown = names.find(
    (name) => name !== "updates" && PHASES.every((phase) => phase.name !== name),
  );
  if (unknown !== undefined) {
    const known = PHASES.map(({ name }) => name).join(", ");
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
