import type { LogIndex } from "@kvorum/base";
import type { Archive } from "../archive.ts";
import { BackupError, isAccessProblem } from "../backup-error.ts";
import { fingerprintOf } from "../format/entries.ts";
import type { BaseAge, Manifest, Mark } from "../format/headers.ts";
import { manifestName, RETIRED, timelineOf } from "../format/names.ts";
import { type Reading, readingsOf } from "../format/readings.ts";
import { lostFirstBase, readWindow, type Window } from "../read/catalog.ts";
import type { BackupSource } from "./source.ts";

/** The end of a window, with everything that a writer needs to append to it. */
export interface Head {
  readonly window: string;
  readonly index: LogIndex;
  readonly fingerprint: string;
  /** The last mark up to `index`. */
  readonly mark: Mark;
  /**
   * The last clock reading up to `index`. Times have not run backwards since the index
   * `steadyFrom`.
   */
  readonly reading: Reading;
  readonly steadyFrom: LogIndex;
  /**
   * The target clock's skew, as measured before the entries after `index` were written. The next
   * segment reports this skew if it is larger than the one measured at that segment's upload.
   */
  readonly skewMs: number;
  /** The newest base. `replayBytes` is the cost of replay from there. */
  readonly base: Manifest;
  readonly replayBytes: number;
  /** The bases' ages, if this head was read from a segment that has them. */
  readonly ages?: readonly BaseAge[] | undefined;
  /**
   * The segment or manifest that ends at `index`. Its size is known only if this member wrote it.
   */
  readonly object: { readonly name: string; readonly sizeBytes?: number };
}

/** An end of the archive that a member has once matched with its own log. */
export interface ProvenEnd {
  readonly timeline: string;
  readonly index: LogIndex;
  readonly fingerprint: string;
}

export type Located =
  | { readonly kind: "found"; readonly head: Head }
  /** The timeline is or may be this cluster's, but can't be continued. */
  | { readonly kind: "gap"; readonly timeline: string; readonly reason: string }
  | { readonly kind: "none" };

export interface LocateOptions {
  readonly archive: Archive;
  readonly source: BackupSource;
  /** The timeline that was this cluster's when the member last looked. */
  readonly known: string | undefined;
  /** The timeline that the owner record or another member gives for this cluster. */
  readonly told: string | undefined;
  /** Ends that were proven. They replace the comparison with the WAL if that lacks their entry. */
  readonly proven: readonly (ProvenEnd | undefined)[];
  /**
   * Accepts the known timeline without comparing it with the member's log. Only a follower sets it.
   */
  readonly trustsKnown: boolean;
  /** Is called before a timeline that is ahead of this member is passed over. */
  readonly catchUp: () => Promise<void>;
  /** Timelines of other histories. This call skips them, and adds those that it finds. */
  readonly foreign: Set<string>;
}

/**
 * Finds this cluster's timeline, which is the one whose last entry is also in the member's own log.
 * So the members need not agree on an id for it. Another cluster with the same cluster id can't
 * mislead them, and neither can a data directory that was rolled back.
 */
export async function locate(options: LocateOptions): Promise<Located> {
  const { archive, known, told, foreign } = options;
  const seen = new Set<string>();
  let gap: Located | undefined;
  // The newest windows come first. A restore takes a timeline's last, so only that may be
  // continued.
  const windows = [...(await archive.windows())].reverse();
  for (const [window, from] of windows) {
    const timeline = timelineOf(window);
    if (from === RETIRED || seen.has(timeline) || foreign.has(timeline)) continue;
    const verdict = await examine(options, window, from);
    if (verdict === undefined) continue;
    seen.add(timeline);
    if (verdict.kind === "found") return verdict;
    if (verdict.kind === "gap" && (gap === undefined || timeline === (told ?? known)))
      gap = verdict;
  }
  if (known !== undefined && !seen.has(known) && !foreign.has(known)) {
    return { kind: "gap", timeline: known, reason: "the target has lost this timeline's objects" };
  }
  return gap ?? { kind: "none" };
}

/**
 * Decides whether this member can continue a window.
 * @returns undefined if the window's first base was never completed
 */
async function examine(
  options: LocateOptions,
  name: string,
  from: LogIndex | undefined,
): Promise<Located | undefined> {
  const { archive, source, known, proven, trustsKnown, foreign } = options;
  const window = await readWindow(archive, name, from);
  if (window === undefined) return undefined;
  const { timeline } = window;
  const applied = source.applied()?.index ?? 0;
  let head: Head;
  try {
    head = await readHead(archive, window, applied);
  } catch (error) {
    if (!(error instanceof BackupError)) throw error;
    // An unreadable timeline is ignored unless it is the known one. It may be another cluster's
    // with another key, or an old one in cold storage.
    if (timeline !== known && isAccessProblem(error)) return { kind: "none" };
    return { kind: "gap", timeline, reason: error.message };
  }
  if (trustsKnown && timeline === known) return { kind: "found", head };
  const end = Math.max(head.index, head.base.mark.index);
  if (end > applied) {
    // Another member of this cluster may have uploaded meanwhile.
    await options.catchUp();
    return end > (source.applied()?.index ?? 0) ? { kind: "none" } : examine(options, name, from);
  }
  const [entry] = (await source.read(head.index, head.index)) ?? [];
  const proof = proven.find((each) => each?.timeline === timeline && each.index === head.index);
  if (entry === undefined && proof === undefined) {
    return { kind: "gap", timeline, reason: `entry ${head.index} is no longer in the WAL` };
  }
  const fingerprint = entry === undefined ? proof?.fingerprint : fingerprintOf(entry);
  // After --force-new-cluster the timeline counts as foreign too. The members that were left behind
  // may have continued differently, and it stays theirs.
  if (fingerprint !== head.fingerprint || source.isForcedAfter?.(head.index)) {
    foreign.add(timeline);
    return { kind: "none" };
  }
  if (head.index >= head.base.mark.index) return { kind: "found", head };
  return { kind: "gap", timeline, reason: `the segments after entry ${head.index} are missing` };
}

/**
 * Reads a window's end. Segments that begin after `applied` are ignored, so that another cluster's
 * long log is not listed.
 */
export async function readHead(archive: Archive, found: Window, applied: LogIndex): Promise<Head> {
  const { name: window, bases } = found;
  const newest = bases.at(-1);
  if (newest === undefined) throw lostFirstBase(found);
  const base = await archive.readManifest(window, newest);
  const listed = await archive.segmentAt(window, applied);
  if (listed === undefined) return headOfBase(window, base);
  const segment = await archive.readSegment(listed);
  const { header } = segment;
  // If the segment predates the newest base, the cost of replay starts at 0. If it refers to a
  // newer base, that base was lost, and a huge cost makes the next one due at once.
  let replayBytes = header.base === newest.index ? header.replayBytes : 0;
  if (header.base > newest.index) replayBytes = 2 ** 50;
  const { last: index, fingerprint, steadyFrom = index, ages } = header;
  const mark = header.marks.at(-1)!;
  const skewMs = header.targetClock?.skewMs ?? 0;
  const clock = { reading: readingsOf(segment).at(-1) ?? mark, steadyFrom, skewMs };
  const object = { name: listed.name };
  return { window, index, fingerprint, mark, ...clock, base, replayBytes, ages, object };
}

export function headOfBase(window: string, base: Manifest): Head {
  const { mark, fingerprint } = base;
  const object = { name: manifestName(window, mark) };
  const clock = { reading: mark, steadyFrom: mark.index, skewMs: base.targetClock?.skewMs ?? 0 };
  return { window, index: mark.index, fingerprint, mark, ...clock, base, replayBytes: 0, object };
}
