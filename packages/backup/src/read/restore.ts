import type { MainRevision } from "@kvorum/base";
import type { Archive } from "../archive.ts";
import { asBackupError, BackupError, isAccessProblem } from "../backup-error.ts";
import type { BaseId } from "../format/names.ts";
import { byBothClocks } from "./by-both-clocks.ts";
import { lostFirstBase, readCatalog, readEnd, summarize, type Window } from "./catalog.ts";
import { checkClock } from "./check-clock.ts";
import { despiteRetention } from "./despite-retention.ts";
import { laterAuthWarning } from "./later-auth.ts";
import { type Goal, Replay, type ReplayOptions } from "./replay.ts";
import type { Replica } from "./replica.ts";
import { resolveTime, timeText, withRestorable } from "./resolve-time.ts";

/**
 * The state to restore. For a revision, it is the state right after that revision was written,
 * without any later changes of leases and users.
 */
export type RestorePoint =
  | { readonly kind: "newest" }
  | { readonly kind: "revision"; readonly revision: MainRevision }
  | { readonly kind: "time"; readonly timeMs: number };

export interface RestoreOptions<Opened extends Replica> extends ReplayOptions<Opened> {
  readonly point: RestorePoint;
  /** Required if the archive has several. */
  readonly timeline?: string | undefined;
  readonly onWarning: (message: string) => void;
}

export interface Restored<Opened extends Replica> {
  /** The caller closes it. */
  readonly replica: Opened;
  readonly timeline: string;
  /** When the cluster had this state; undefined if the archive doesn't know. */
  readonly timeMs: number | undefined;
  readonly replayedEntries: number;
}

/** A base to replay from. */
interface Start {
  readonly window: Window;
  readonly base: BaseId;
}

interface Plan {
  /**
   * The bases from which the goal can be reached, best first. The next is used if one is corrupt.
   */
  readonly starts: readonly Start[];
  readonly goal: Goal;
  readonly lastRevision: MainRevision;
}

/**
 * Rebuilds the state at exactly the requested point, or fails.
 * @throws BackupError that names the object that caused the failure, and the last restorable
 *   revision
 */
export async function restore<Opened extends Replica>(
  options: RestoreOptions<Opened>,
): Promise<Restored<Opened>> {
  // Warnings are held back, because only those of the last attempt apply.
  let warnings: string[] = [];
  const attempt = () => {
    warnings = [];
    return restoreOnce({ ...options, onWarning: (message) => warnings.push(message) });
  };
  try {
    return await despiteRetention(options.archive, attempt, {
      isFinal: () => warnings.length === 0,
      discard: ({ replica }) => replica.close(),
    });
  } finally {
    for (const message of warnings) options.onWarning(message);
  }
}

async function restoreOnce<Opened extends Replica>(
  options: RestoreOptions<Opened>,
): Promise<Restored<Opened>> {
  const { archive, point, onWarning } = options;
  const { windows, unfinished } = await readCatalog(archive, options.timeline);
  // The user must choose among several timelines. The newest may be another cluster's, or that of a
  // member that restarted without its data.
  if (windows[0]!.timeline !== windows.at(-1)!.timeline) throw await ambiguous(archive, windows);
  for (const name of unfinished.filter((other) => other > windows.at(-1)!.name)) {
    onWarning(`the cluster may have gone on after this backup: ${name} has no complete base`);
  }
  const revision = point.kind === "revision" ? point.revision : undefined;
  const plan = await (point.kind === "time"
    ? planTime(options, windows, point.timeMs)
    : planRevision(archive, windows, revision));
  const { replay, window, base } = await follow(options, plan);
  const { replica, timeMs, index } = replay;
  if (revision !== undefined && replica.revision !== revision) {
    const message = `revision ${revision} never existed: a restore has jumped to ${replica.revision}`;
    await replica.close();
    throw new BackupError("UNRESTORABLE", message);
  }
  // An auth revision of 1 means that users and roles have never changed, so no warning is needed.
  if (base.revision === revision && replica.authRevision > 1) {
    const when = timeText(base.timeMs);
    onWarning(`users, roles and authentication are as of ${when}, when a base had this revision`);
  }
  try {
    const position = { archive, window, endsInGap: window !== windows.at(-1), replica, index };
    const warning = point.kind === "newest" ? undefined : await laterAuthWarning(position);
    if (warning !== undefined) onWarning(warning);
  } catch (error) {
    await replica.close();
    throw error;
  }
  return { replica, timeline: window.timeline, timeMs, replayedEntries: index - base.index };
}

async function ambiguous(archive: Archive, windows: readonly Window[]): Promise<BackupError> {
  const lines = [`${archive.url} holds several timelines. Choose one with --timeline:`];
  for (const window of new Map(windows.map((each) => [each.timeline, each])).values()) {
    const { last, problem } = await summarize(archive, window);
    const end = last && `ends at revision ${last.revision}, ${timeText(last.timeMs)}`;
    lines.push(`  ${window.timeline}: ${end ?? problem?.message}`);
  }
  return new BackupError("UNRESTORABLE", lines.join("\n"));
}

/** @param revision undefined for the newest */
async function planRevision(
  archive: Archive,
  windows: readonly Window[],
  revision: MainRevision | undefined,
): Promise<Plan> {
  const limit = revision ?? Number.POSITIVE_INFINITY;
  const isEarlyEnough = (base: BaseId) => base.revision <= limit;
  const window = revision === undefined ? windows.at(-1)! : windowWith(windows, isEarlyEnough);
  if (window === undefined) throw tooEarly(windows, `revision ${revision}`);
  const usable = window.bases.filter(isEarlyEnough).reverse();
  if (usable.length === 0) throw withRestorable(lostFirstBase(window)!, await endBefore(window));
  // If the end can't be read, replay finds out how far the log is intact.
  const end = await readEnd(archive, window).catch((error) => void asBackupError(error));
  if (revision === undefined) {
    const goal = { revision: 0, index: end?.index ?? Number.POSITIVE_INFINITY };
    return { starts: startsIn(window, usable), goal, lastRevision: end?.mark.revision ?? 0 };
  }
  if (end !== undefined && end.mark.index === end.index && end.mark.revision < revision) {
    const next = windows[windows.indexOf(window) + 1];
    const resumes = next?.bases[0]?.revision;
    const where = next ? `in a gap that ends at revision ${resumes}` : "beyond the backup";
    const error = new BackupError("UNRESTORABLE", `revision ${revision} is ${where}`);
    throw withRestorable((next && lostFirstBase(next)) ?? error, end.mark.revision);
  }
  // A base at exactly this revision may hold later changes of leases and users, so it is tried
  // last.
  const all = windows.flatMap((each) => startsIn(each, each.bases));
  const before = all.findLast(({ base }) => base.revision < revision)?.window;
  const older = all.filter((start) => start.window === before && start.base.revision < revision);
  const equal = all.filter(({ base }) => base.revision === revision);
  const last = before === window ? undefined : before && (await summarize(archive, before)).last;
  const isReached = before === window || (last !== undefined && last.revision >= revision);
  older.reverse();
  // An earlier window whose end is corrupt may still reach the revision.
  const lastResort = last === undefined ? older : [];
  const starts = isReached ? [...older, ...equal] : [...equal, ...lastResort];
  return { starts, goal: { revision, index: 0 }, lastRevision: revision };

  async function endBefore(lost: Window): Promise<MainRevision | undefined> {
    const previous = windows[windows.indexOf(lost) - 1];
    return previous && (await readEnd(archive, previous)).mark.revision;
  }
}

async function planTime(
  options: Pick<RestoreOptions<Replica>, "archive" | "onProgress" | "onWarning">,
  windows: readonly Window[],
  timeMs: number,
): Promise<Plan> {
  const { archive, onWarning } = options;
  const plan = await byBothClocks({ archive, windows, timeMs }, async (dating): Promise<Plan> => {
    const isEarlyEnough = (base: BaseId) => dating.ofBase(base) <= timeMs;
    const window = windowWith(windows, isEarlyEnough);
    if (window === undefined) throw tooEarly(windows, timeText(timeMs));
    const bases = window.bases.slice(0, window.bases.findLastIndex(isEarlyEnough) + 1).reverse();
    const goal = await resolveTime(archive, { window, base: bases[0]! }, { timeMs, dating });
    return { starts: startsIn(window, bases), goal, lastRevision: goal.revision };
  });
  // The clock is checked before the plan's error is thrown, since a clock step explains more.
  const warning = await checkClock(options, windows, timeMs);
  if (warning !== undefined) onWarning(warning);
  if (plan instanceof BackupError) throw plan;
  return plan;
}

function startsIn(window: Window, bases: readonly BaseId[]): Start[] {
  return bases.map((base) => ({ window, base }));
}

function windowWith(
  windows: readonly Window[],
  isEarlyEnough: (base: BaseId) => boolean,
): Window | undefined {
  return windows.findLast(({ bases }) => bases.some(isEarlyEnough));
}

function tooEarly(windows: readonly Window[], point: string): BackupError {
  const lost = lostFirstBase(windows[0]!);
  const [first] = windows.flatMap(({ bases }) => bases);
  if (first === undefined) return lost!;
  const start = `revision ${first.revision}, ${timeText(first.timeMs)}`;
  const message = `${point} is before the backup, which begins at ${start}`;
  if (lost === undefined) return new BackupError("UNRESTORABLE", message);
  return new BackupError("MISSING", `${message}: ${lost.message}`, { object: lost.object });
}

/** Carries out a plan: tries its bases in order, until a replay from one reaches the goal. */
async function follow<Opened extends Replica>(
  options: RestoreOptions<Opened>,
  { starts, goal, lastRevision }: Plan,
): Promise<Start & { readonly replay: Replay<Opened> }> {
  const problems: BackupError[] = [];
  let failure: BackupError | undefined;
  let brokenAt = 0;
  for (const { window, base } of starts) {
    if (base.index < brokenAt) continue;
    const replay = await Replay.open(options, window.name, base).catch(asBackupError);
    if (replay instanceof BackupError) {
      problems.push(replay);
      continue;
    }
    for (const { message } of problems.splice(0))
      options.onWarning(`${message}; using another base`);
    try {
      await replay.run(goal, lastRevision);
      return { replay, window, base };
    } catch (error) {
      await replay.replica.close();
      const problem = asBackupError(error);
      problems.push(problem);
      failure = withRestorable(problem, replay.restorableBefore(problem));
      brokenAt = replay.index + 1;
    }
  }
  const first = problems[0]!;
  throw failure ?? (isAccessProblem(first) ? first : withRestorable(first, undefined));
}
