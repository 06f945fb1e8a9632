// Which timeline has the cluster's newest state, as far as the archive proves that. The latest
// timeline may be a drill's or an empty cluster's, so times decide nothing. The owner record names
// the timeline. In an archive without one, a timeline that a restore of 0.7.0 has begun names its
// parent, and where it left it:
//
//   A ----------end
//                 \--> B ------end
//                                \--> C ------end      the newest state is the end of C
import type { MainRevision } from "@kvorum/base";
import type { Archive } from "../archive.ts";
import { asBackupError, BackupError } from "../backup-error.ts";
import type { Mark, TimelineEnd } from "../format/headers.ts";
import { beganAfter, firstIndexOf, RETIRED, timelineOf } from "../format/names.ts";
import { CLAIM_COMMAND, type Owner, ownerText, readOwner, readTips } from "../owner/owner.ts";
import { readCatalog, readEnd, type Window } from "./catalog.ts";
import { despiteRetention } from "./despite-retention.ts";

export interface Newest {
  readonly timeline: string;
  readonly end: TimelineEnd;
  readonly revision: MainRevision;
  readonly owner: Owner | undefined;
}

export interface Forecast {
  readonly hasOwner: boolean;
  readonly outcome: Newest | BackupError;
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
 * Finds the end of the owner's timeline, or else of the sole timeline or the one chain of them.
 * @param owner as `readOwner` has given it just now
 * @throws BackupError if there is no such timeline, or if the end of a timeline is corrupt
 */
export async function findNewest(archive: Archive, owner: Owner | undefined): Promise<Newest> {
  const { windows, unfinished } = await readCatalog(
    archive,
    owner && (await ownedBy(archive, owner)),
  );
  const timelines = new Map<string, Timeline>();
  for (const [name, own] of Map.groupBy(windows, ({ timeline }) => timeline))
    timelines.set(name, await readTimeline(archive, own.at(-1)!));
  const parents = new Set<string>();
  for (const { name, parent } of timelines.values()) {
    // The operator may have removed an old timeline.
    const found = owner ? undefined : parent && timelines.get(timelineOf(parent.window));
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
  if (later === undefined) return { timeline, end, revision: mark.revision, owner };
  throw undecided(
    `a cluster went on after timeline ${timeline}, but ${later} has no complete base`,
  );
}

/**
 * What a restore at a start would find, if the owner were gone: the state that it takes, or why it
 * waits for a person.
 */
export async function forecastRestore(archive: Archive): Promise<Forecast> {
  const owner = await readOwner(archive).catch(asBackupError);
  if (owner instanceof BackupError) return { hasOwner: true, outcome: owner };
  const find = () => findNewest(archive, owner);
  const outcome = await despiteRetention(archive, find, { isFinal: () => true }).catch(
    asBackupError,
  );
  return { hasOwner: owner !== undefined, outcome };
}

/** @throws BackupError if another cluster has added to the archive since the owner took it */
async function ownedBy(archive: Archive, owner: Owner): Promise<string> {
  const { timeline, settled } = owner;
  if (timeline === null) throw undecided(`its owner, ${ownerText(owner)}, has no timeline yet`);
  const newer = Object.entries(await readTips(archive))
    .filter(([name, tip]) => name !== timeline && tip > (settled[name] ?? ""))
    .map(([name]) => name);
  if (newer.length === 0) return timeline;
  throw undecided(
    `timeline ${timeline} is that of the owner, ${ownerText(owner)}, but another cluster has ` +
      `written ${newer.join(" and ")}. If the right cluster runs, run "${CLAIM_COMMAND}" there`,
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
