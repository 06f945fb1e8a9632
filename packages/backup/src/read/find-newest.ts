// Which timeline has the cluster's newest state, as far as the archive proves that. The latest
// timeline may be a drill's or an empty cluster's, so times decide nothing. A timeline that an
// automatic restore has begun names its parent, and where it left it:
//
//   A ----------end
//                 \--> B ------end
//                                \--> C ------end      the newest state is the end of C
import type { MainRevision } from "@kvorum/base";
import type { Archive } from "../archive.ts";
import { BackupError } from "../backup-error.ts";
import type { Mark, TimelineEnd } from "../format/headers.ts";
import { beganAfter, firstIndexOf, RETIRED, timelineOf } from "../format/names.ts";
import { readCatalog, readEnd, type Window } from "./catalog.ts";

export interface Newest {
  readonly timeline: string;
  readonly end: TimelineEnd;
  readonly revision: MainRevision;
}

interface Timeline {
  readonly name: string;
  readonly end: TimelineEnd;
  readonly mark: Mark;
  readonly parent: TimelineEnd | undefined;
}

/** Whether any cluster has begun a backup there, even one that this reader can't restore. */
export async function holdsCluster(archive: Archive): Promise<boolean> {
  return (await archive.windows()).values().some((from) => from !== RETIRED);
}

/**
 * Finds the end of the sole timeline, or of the one chain of timelines.
 * @throws BackupError if there is neither, or if the end of a timeline is corrupt
 */
export async function findNewest(archive: Archive): Promise<Newest> {
  const { windows, unfinished } = await readCatalog(archive);
  const timelines = new Map<string, Timeline>();
  for (const [name, own] of Map.groupBy(windows, ({ timeline }) => timeline))
    timelines.set(name, await readTimeline(archive, own.at(-1)!));
  const parents = new Set<string>();
  for (const { name, parent } of timelines.values()) {
    // The operator may have removed an old timeline.
    const found = parent && timelines.get(timelineOf(parent.window));
    if (found === undefined) continue;
    if (found.end.window !== parent!.window || found.end.index !== parent!.index)
      throw undecided(`timeline ${found.name} has changed since ${name} was restored from it`);
    parents.add(found.name);
  }
  const last = [...timelines.values()].filter(({ name }) => !parents.has(name));
  if (last.length !== 1) {
    const names = last.map(({ name }) => name).join(", ");
    throw undecided(`none of the timelines ${names} is known to continue the others`);
  }
  const { name: timeline, end, mark } = last[0]!;
  const later = unfinished.find((window) =>
    timelineOf(window) === timeline
      ? firstIndexOf(window) > end.index
      : beganAfter(window, mark.timeMs),
  );
  if (later === undefined) return { timeline, end, revision: mark.revision };
  throw undecided(
    `a cluster went on after timeline ${timeline}, but ${later} has no complete base`,
  );
}

async function readTimeline(archive: Archive, last: Window): Promise<Timeline> {
  const { index, mark } = await readEnd(archive, last);
  const { parent } = await archive.readManifest(last.name, last.bases.at(-1)!);
  return { name: last.timeline, end: { window: last.name, index }, mark, parent };
}

function undecided(message: string): BackupError {
  return new BackupError("UNRESTORABLE", message);
}
