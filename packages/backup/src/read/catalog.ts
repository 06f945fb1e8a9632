import type { LogIndex } from "@kvorum/base";
import type { Archive, ListedSegment } from "../archive.js";
import { asBackupError, BackupError, objectError } from "../backup-error.js";
import type { Mark } from "../format/headers.js";
import {
  type BaseId,
  isWindowName,
  manifestPrefix,
  RETIRED,
  segmentName,
  timelineOf,
} from "../format/names.js";

/** A stretch of one timeline without a gap: bases, and the log from the first of them on. */
export interface Window {
  readonly name: string;
  readonly timeline: string;
  /** The index of the oldest base, as the marker says; undefined if the marker is missing. */
  readonly from: LogIndex | undefined;
  /** Oldest first. Empty only if they were lost. */
  readonly bases: readonly BaseId[];
}

export interface Catalog {
  /** By timeline, then oldest first. */
  readonly windows: readonly Window[];
  /** Windows whose first base is being uploaded or was never finished. */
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
 * Lists markers, folders and manifests, but no segments.
 * @param timeline only this one
 * @throws BackupError "UNRESTORABLE" if there is nothing to restore
 */
export async function readCatalog(archive: Archive, timeline?: string): Promise<Catalog> {
  const markers = await archive.markers();
  const names = [...new Set([...markers.keys(), ...(await windowFolders(archive))])].sort();
  const windows: Window[] = [];
  const unfinished: string[] = [];
  for (const name of names) {
    const from = markers.get(name);
    if (from === RETIRED || (timeline !== undefined && timelineOf(name) !== timeline)) continue;
    const bases = await archive.bases(name, from ?? 0);
    // The log begins only after the first base.
    if (bases.length === 0 && !(await hasLog(archive, name))) unfinished.push(name);
    else windows.push({ name, timeline: timelineOf(name), from, bases });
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

/** Reads two objects. Only `verifyArchive` finds a problem in the middle of a window. */
export async function summarize(archive: Archive, window: Window): Promise<WindowSummary> {
  const { timeline, bases } = window;
  const summary = { timeline, first: bases[0], bases: bases.length };
  try {
    const { mark } = await readEnd(archive, window);
    return { ...summary, last: mark, problem: lostFirstBase(window) };
  } catch (error) {
    return { ...summary, last: undefined, problem: asBackupError(error) };
  }
}

/** A window's last entry, and the last mark up to it. @throws BackupError */
export async function readEnd(
  archive: Archive,
  window: Window,
): Promise<{ readonly index: LogIndex; readonly mark: Mark }> {
  const base = window.bases.at(-1);
  if (base === undefined) throw missingBase(window, window.from ?? 0);
  let last: ListedSegment | undefined;
  for await (const segment of archive.segments(window.name, base.index)) last = segment;
  if (last === undefined && base.index > (window.from ?? 0)) {
    last = await archive.segmentAt(window.name, base.index);
  }
  const header = last && (await archive.readSegment(last)).header;
  if (header !== undefined && header.last > base.index) {
    return { index: header.last, mark: header.marks.at(-1)! };
  }
  if (header !== undefined && header.last < base.index) {
    throw objectError("MISSING", segmentName(window.name, header.last + 1), "is missing");
  }
  return { index: base.index, mark: (await archive.readManifest(window.name, base)).mark };
}

/** Retention moves the marker before it removes a base, so this is not its work. */
export function lostFirstBase(window: Window): BackupError | undefined {
  const { from, bases } = window;
  if (bases.length > 0 && (from === undefined || bases[0]!.index === from)) return undefined;
  return missingBase(window, from ?? 0);
}

export function missingBase(window: Window, index: LogIndex): BackupError {
  return objectError("MISSING", `${manifestPrefix(window.name, index)}*`, "is missing");
}

async function hasLog(archive: Archive, window: string): Promise<boolean> {
  for await (const _ of archive.segments(window, 0)) return true;
  return false;
}

/** Finds windows that have lost their marker, too. Lists one page of each folder, then skips it. */
async function windowFolders(archive: Archive): Promise<string[]> {
  const folders: string[] = [];
  for (let after = ""; ; ) {
    let folder: string | undefined;
    for await (const { name } of archive.list("", after)) {
      if (!name.includes("/")) continue;
      folder = name.slice(0, name.indexOf("/"));
      break;
    }
    if (folder === undefined) return folders;
    if (isWindowName(folder)) folders.push(folder);
    // "0" is the character after "/".
    after = `${folder}0`;
  }
}
