import type { LogIndex } from "@kvorum/base";
import type { Archive } from "../archive.js";
import { BackupError, isAccessProblem } from "../backup-error.js";
import { fingerprintOf } from "../format/entries.js";
import type { BaseAge, Manifest, Mark } from "../format/headers.js";
import { manifestName, RETIRED, timelineOf } from "../format/names.js";
import { type Reading, readingsOf } from "../format/readings.js";
import { lostFirstBase, readWindow, type Window } from "../read/catalog.js";
import type { BackupSource } from "./source.js";

/** The end of a window, with all that a writer needs to continue it. */
export interface Head {
  readonly window: string;
  readonly index: LogIndex;
  readonly fingerprint: string;
  /** The last mark up to `index`. */
  readonly mark: Mark;
  /** The last time up to `index`, and the index since which times have not run backwards. */
  readonly reading: Reading;
  readonly steadyFrom: LogIndex;
  /** The skew of the target's clock before the entries after `index` were written. */
  readonly skewMs: number;
  /** The newest base, and the cost of replay from there. */
  readonly base: Manifest;
  readonly replayBytes: number;
  /** What the segment that was found here says of the bases. */
  readonly ages?: readonly BaseAge[] | undefined;
  /** The object that ends at `index`: a segment or a manifest, with its size if this member wrote it. */
  readonly object: { readonly name: string; readonly sizeBytes?: number };
}

/** An end of the archive that a member has seen in its own log. */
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
  /** Stands in for an entry that has left the WAL. */
  readonly proven?: ProvenEnd | undefined;
  /** Accepts the known timeline without reading the member's log. Not for a writer. */
  readonly trustsKnown: boolean;
  /** Timelines of other histories. This call skips them, and adds those that it finds. */
  readonly foreign: Set<string>;
}

/**
 * Finds this cluster's timeline: the one whose last entry is in the member's own log. Members need
 * no agreement on an id, and neither equal cluster ids nor a rolled-back directory can mislead them.
 */
export async function locate(options: LocateOptions): Promise<Located> {
  const { archive, known, foreign } = options;
  const seen = new Set<string>();
  let gap: Located | undefined;
  // The windows that a restore sees: it takes the last, so only that may be continued.
  const windows = [...(await archive.windows())].reverse();
  for (const [window, from] of windows) {
    const timeline = timelineOf(window);
    if (from === RETIRED || seen.has(timeline) || foreign.has(timeline)) continue;
    const verdict = await examine(options, window, from);
    if (verdict === undefined) continue;
    seen.add(timeline);
    if (verdict.kind === "found") return verdict;
    if (verdict.kind === "gap" && (gap === undefined || timeline === known)) gap = verdict;
  }
  if (known !== undefined && !seen.has(known) && !foreign.has(known)) {
    return { kind: "gap", timeline: known, reason: "the target has lost this timeline's objects" };
  }
  return gap ?? { kind: "none" };
}

/** @returns undefined for a window whose first base was never completed */
async function examine(
  { archive, source, known, proven, trustsKnown, foreign }: LocateOptions,
  name: string,
  from: LogIndex | undefined,
): Promise<Located | undefined> {
  const window = await readWindow(archive, name, from);
  if (window === undefined) return undefined;
  const { timeline } = window;
  const applied = source.applied()?.index ?? 0;
  let head: Head;
  try {
    head = await readHead(archive, window, applied);
  } catch (error) {
    if (!(error instanceof BackupError)) throw error;
    // Another cluster on this URL may well have another key, and an old one be in cold storage.
    if (timeline !== known && isAccessProblem(error)) return { kind: "none" };
    return { kind: "gap", timeline, reason: error.message };
  }
  if (trustsKnown && timeline === known) return { kind: "found", head };
  if (Math.max(head.index, head.base.mark.index) > applied) return { kind: "none" };
  const [entry] = (await source.read(head.index, head.index)) ?? [];
  const isProven = proven?.timeline === timeline && proven.index === head.index;
  if (entry === undefined && !isProven) {
    return { kind: "gap", timeline, reason: `entry ${head.index} is no longer in the WAL` };
  }
  const fingerprint = entry === undefined ? proven?.fingerprint : fingerprintOf(entry);
  // The members that were left behind may have gone on differently, and the timeline stays theirs.
  if (fingerprint !== head.fingerprint || source.isForcedAfter?.(head.index)) {
    foreign.add(timeline);
    return { kind: "none" };
  }
  if (head.index >= head.base.mark.index) return { kind: "found", head };
  return { kind: "gap", timeline, reason: `the segments after entry ${head.index} are missing` };
}

/** Ignores segments that begin after `applied`, so another cluster's long log isn't listed. */
async function readHead(archive: Archive, found: Window, applied: LogIndex): Promise<Head> {
  const { name: window, bases } = found;
  const newest = bases.at(-1);
  if (newest === undefined) throw lostFirstBase(found);
  const base = await archive.readManifest(window, newest);
  const listed = await archive.segmentAt(window, applied);
  if (listed === undefined) return headOfBase(window, base);
  const segment = await archive.readSegment(listed);
  const { header } = segment;
  // The segment may predate the newest base, or name one that was lost and must be replaced.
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
