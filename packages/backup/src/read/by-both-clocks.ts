import { goDuration } from "@kvorum/base";
import type { Archive } from "../archive.ts";
import { asBackupError, BackupError } from "../backup-error.ts";
import type { TargetClock } from "../format/headers.ts";
import type { BaseId } from "../format/names.ts";
import { backupLimits } from "../limits.ts";
import type { Window } from "./catalog.ts";
import { prefetch } from "./read-objects.ts";
import type { Goal } from "./replay.ts";
import { type Dating, timeText } from "./resolve-time.ts";

/**
 * Plans a restore to a time. The archive's times come from the leader's clock. If the archive
 * records a large skew between that clock and the target's, the restore is planned once by each
 * clock. Nothing tells which clock was right, so both plans must lead to the same revision.
 * @param planBy plans the restore with the times that `dating` gives
 * @returns the plan on which both clocks agree, or the error if neither has one
 * @throws BackupError "UNRESTORABLE" that names each clock's revision, if they disagree
 */
export async function byBothClocks<Plan extends { readonly goal: Goal }>(
  wanted: {
    readonly archive: Archive;
    readonly windows: readonly Window[];
    readonly timeMs: number;
  },
  planBy: (dating: Dating) => Promise<Plan>,
): Promise<Plan | BackupError> {
  const bases = await clocksOfBases(wanted.archive, wanted.windows);
  let largestMs = 0;
  // A small skew doesn't make a time ambiguous. The later of the two clocks' times is used, so the
  // result has no write that either clock puts after the requested time.
  const byLeader: Dating["of"] = (timeMs, { skewMs } = { timeMs, skewMs: 0 }) => {
    if (Math.abs(skewMs) > Math.abs(largestMs)) largestMs = skewMs;
    return isSmall(skewMs) ? timeMs + Math.max(0, skewMs) : timeMs;
  };
  const byTarget: Dating["of"] = (timeMs, clock) =>
    clock === undefined || isSmall(clock.skewMs)
      ? byLeader(timeMs, clock)
      : Math.max(0, Math.min(timeMs + clock.skewMs, clock.timeMs));
  const first = await planBy({
    of: byLeader,
    ofBase: (base) => byLeader(base.timeMs, bases.get(base)),
  }).catch(asBackupError);
  if (isSmall(largestMs)) return first;
  const second = await planBy({
    of: byTarget,
    // Without its manifest a base's skew is unknown, so the base counts as too late.
    ofBase: (base) =>
      bases.has(base) ? byTarget(base.timeMs, bases.get(base)) : Number.POSITIVE_INFINITY,
  }).catch(asBackupError);
  if (first instanceof BackupError) {
    if (second instanceof BackupError) return first;
  } else if (!(second instanceof BackupError) && first.goal.revision === second.goal.revision) {
    return first.goal.index <= second.goal.index ? first : second;
  }
  const skew = goDuration(1000 * Math.round(Math.abs(largestMs) / 1000));
  const text = (plan: Plan | BackupError, hedge = "") =>
    plan instanceof BackupError
      ? `not restorable (${plan.message})`
      : `${hedge}revision ${plan.goal.revision}`;
  const message =
    `the leader's clock was up to ${skew} ${largestMs > 0 ? "behind" : "ahead of"} the target's, ` +
    `so ${timeText(wanted.timeMs)} is ambiguous: by the leader's clock it was ${text(first)}, and ` +
    `by the target's ${text(second, "about ")}; choose one with --to-revision`;
  throw new BackupError("UNRESTORABLE", message);
}

function isSmall(skewMs: number): boolean {
  return Math.abs(skewMs) <= backupLimits.clockStepMsMin;
}

/**
 * Reads the target's clock from each base's manifest. A base whose manifest can't be read is left
 * out; a restore that needs it reports the problem.
 */
async function clocksOfBases(archive: Archive, windows: readonly Window[]) {
  async function* listed() {
    for (const { name, bases } of windows) {
      for (const base of bases) yield { name, base, sizeBytes: 0 };
    }
  }
  const clocks = new Map<BaseId, TargetClock | undefined>();
  const manifests = prefetch(listed(), ({ name, base }) => archive.readManifest(name, base));
  for await (const [{ base }, reading] of manifests) {
    const manifest = await reading.catch(asBackupError);
    if (!(manifest instanceof BackupError)) clocks.set(base, manifest.targetClock);
  }
  return clocks;
}
