import type { LogIndex } from "@kvorum/base";
import type { Archive } from "../archive.ts";
import { asBackupError, BackupError, isAccessProblem, objectError } from "../backup-error.ts";
import type { Mark, SegmentHeader } from "../format/headers.ts";
import { type BaseId, firstIndexOf, manifestPrefix, RETIRED, timelineOf } from "../format/names.ts";
import { backupLimits } from "../limits.ts";
import { type Owner, readOwner } from "../owner/owner.ts";
import { type ClockReport, findClockSteps } from "./clock-steps.ts";
import { despiteRetention } from "./despite-retention.ts";
import { checkParts, missingSegment, segmentAfter } from "./read-objects.ts";

/**
 * A part of a timeline without a gap: bases (full copies of the store), and the log since the
 * first.
 */
export interface Window {
  readonly name: string;
  readonly timeline: string;
  /** The index of the oldest base, as the marker says; undefined if the marker is missing. */
  readonly from: LogIndex | undefined;
  /** Oldest first. Empty only if they were lost, or can't be listed. */
  readonly bases: readonly BaseId[];
  /** Why the bases can't be listed. */
  readonly problem?: BackupError;
}

export interface Catalog {
  /** By timeline, then oldest first. */
  readonly windows: readonly Window[];
  /** Windows whose first base is being uploaded or was never finished. */
  readonly unfinished: readonly string[];
}

export interface Listing extends ClockReport {
  readonly summaries: readonly WindowSummary[];
  readonly owner?: Owner | undefined;
  /** Why the owner record can't be read. */
  readonly ownerProblem?: BackupError;
  readonly unfinished: readonly string[];
}

/** What `backup list` shows of a window. A bound is undefined if `problem` hides it. */
export interface WindowSummary {
  readonly timeline: string;
  readonly first: BaseId | undefined;
  readonly last: Mark | undefined;
  readonly bases: number;
  readonly problem: BackupError | undefined;
}

/**
 * Lists the archive's windows and their bases. It doesn't list all segments.
 * @param timeline if given, other timelines are left out
 * @throws BackupError "UNRESTORABLE" if there is nothing to restore
 */
export async function readCatalog(archive: Archive, timeline?: string): Promise<Catalog> {
  const windows: Window[] = [];
  const unfinished: string[] = [];
  for (const [name, from] of await archive.windows()) {
    if (from === RETIRED || (timeline !== undefined && timelineOf(name) !== timeline)) continue;
    const window = await readWindow(archive, name, from);
    if (window === undefined) unfinished.push(name);
    else windows.push(window);
  }
  if (windows.length > 0) return { windows, unfinished };
  let lack = "holds no backup";
  if (unfinished[0] !== undefined) {
    lack = `has no complete base: the manifest in ${unfinished[0]}/bases/ is missing`;
  } else if (timeline !== undefined) {
    lack = `has no timeline ${JSON.stringify(timeline)}; "backup list" shows those that it has`;
  }
  throw new BackupError("UNRESTORABLE", `${archive.url} ${lack}`);
}

/**
 * Lists a window's bases.
 * @returns undefined if its first base was never completed
 */
export async function readWindow(
  archive: Archive,
  name: string,
  from: LogIndex | undefined,
): Promise<Window | undefined> {
  const window = { name, timeline: timelineOf(name), from };
  try {
    const bases = await archive.bases(name, from ?? 0);
    // A moved marker or a segment shows that the first base was once complete, even if it is gone.
    const isFinished = bases.length > 0 || (from ?? 0) > firstIndexOf(name);
    if (isFinished) return { ...window, bases };
    if ((await archive.lastSegment(name)) === undefined) return undefined;
    return { ...window, bases: await archive.bases(name, from ?? 0) };
  } catch (error) {
    return { ...window, bases: [], problem: asBackupError(error) };
  }
}

/** What `backup list` shows. @throws BackupError "UNRESTORABLE" if there is nothing to restore */
export function listArchive(archive: Archive, timeline?: string): Promise<Listing> {
  const read = async (): Promise<Listing> => {
    const { windows, unfinished } = await readCatalog(archive, timeline);
    const summaries: WindowSummary[] = [];
    for (const window of windows) summaries.push(await summarize(archive, window));
    const scan = { archive, segmentsMax: backupLimits.listedSegmentsMax };
    // Windows with a wrong key or in cold storage are skipped, since each of their reads would
    // fail.
    const readable = windows.filter((_, i) => !isDenied(summaries[i]!));
    const owner = await readOwner(archive).catch(asBackupError);
    const ofOwner = owner instanceof BackupError ? { ownerProblem: owner } : { owner };
    return { summaries, unfinished, ...ofOwner, ...(await findClockSteps(readable, scan)) };
  };
  const isFinal = ({ summaries, unfinished }: Listing) =>
    unfinished.length === 0 && summaries.every(({ problem }) => problem === undefined);
  return despiteRetention(archive, read, { isFinal });
}

function isDenied({ problem }: WindowSummary): boolean {
  return problem !== undefined && isAccessProblem(problem);
}

/** Checks a window's ends. Only `verifyArchive` finds a problem in the middle. */
export async function summarize(archive: Archive, window: Window): Promise<WindowSummary> {
  const { name, timeline, bases } = window;
  const summary = { timeline, first: bases[0], bases: bases.length };
  let last: Mark | undefined;
  try {
    last = (await readEnd(archive, window)).mark;
    for (const base of new Set([bases[0]!, bases.at(-1)!])) {
      await checkParts(archive, name, await archive.readManifest(name, base));
    }
    return { ...summary, last, problem: lostFirstBase(window) };
  } catch (error) {
    return { ...summary, last, problem: asBackupError(error) };
  }
}

/**
 * Finds a window's last entry, and the last mark at or before it.
 * @throws BackupError
 */
export async function readEnd(
  archive: Archive,
  window: Window,
): Promise<{ readonly index: LogIndex; readonly mark: Mark }> {
  const { name, bases } = window;
  const base = bases.at(-1);
  if (base === undefined) throw lostFirstBase(window);
  const listed = await archive.lastSegment(name);
  let header: SegmentHeader | undefined = listed && (await archive.readSegment(listed)).header;
  // Some servers list a new object late, so further segments are tried by name.
  for (;;) {
    const next = await segmentAfter(archive, name, header?.last ?? base.index);
    if (next === undefined) break;
    header = next.header;
  }
  if (header !== undefined && header.last > base.index) {
    return { index: header.last, mark: header.marks.at(-1)! };
  }
  if (header !== undefined && header.last < base.index) throw missingSegment(name, header.last);
  return { index: base.index, mark: (await archive.readManifest(name, base)).mark };
}

/**
 * Returns an error if the base that the marker names is missing. Retention can't be the cause,
 * because it moves the marker before it removes a base.
 */
export function lostFirstBase(window: Window): BackupError | undefined {
  const { from, bases } = window;
  if (bases.length > 0 && (from === undefined || bases[0]!.index === from)) return undefined;
  return window.problem ?? missingBase(window, from ?? 0);
}

export function missingBase(window: Window, index: LogIndex): BackupError {
  return objectError("MISSING", `${manifestPrefix(window.name, index)}*`, "is missing");
}
