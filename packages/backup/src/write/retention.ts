import type { LogIndex } from "@kvorum/base";
import type { Archive } from "../archive.js";
import {
  type BaseId,
  MARKERS,
  manifestName,
  markerName,
  parseName,
  RETIRED,
  timelineOf,
} from "../format/names.js";
import { backupLimits } from "../limits.js";

/**
 * Removes what no restore to `cutoffMs` or later needs: all before the last base that is that old.
 * Touches only this window's timeline, and only names that an archiver writes. An interrupted run
 * leaves the archive valid, and the next one finishes it.
 * @returns the number of objects removed
 */
export async function applyRetention(
  archive: Archive,
  current: string,
  cutoffMs: number,
): Promise<number> {
  const windows = [...(await archive.markers())].filter(
    ([window]) => timelineOf(window) === timelineOf(current) && window <= current,
  );
  let removed = 0;
  let isCovered = false;
  for (const [window, from] of windows.reverse()) {
    if (isCovered) {
      removed += await removeWindow(archive, window);
      continue;
    }
    const bases = await archive.bases(window, from);
    const oldest = bases.findLast(({ timeMs }) => timeMs <= cutoffMs);
    isCovered = oldest !== undefined;
    if (oldest !== undefined && oldest.index > from) {
      await archive.readManifest(window, oldest);
      const marker = markerName(window, oldest.index);
      await archive.create(marker, archive.seal(marker, {}));
    }
    const retained = { window, from: oldest?.index ?? from, bases };
    removed += await removeAll(
      archive,
      expired(archive, { ...retained, isLive: window === current }),
    );
  }
  return removed;
}

interface Retained {
  readonly window: string;
  readonly from: LogIndex;
  readonly bases: readonly BaseId[];
  /** Whether a base may still be uploaded to the window. */
  readonly isLive: boolean;
}

async function* expired(
  archive: Archive,
  { window, from, bases, isLive }: Retained,
): AsyncGenerator<string, void> {
  for await (const { name } of archive.list(`${MARKERS}${window}-`)) {
    const parsed = parseName(name);
    if (parsed?.kind === "marker" && parsed.from < from) yield name;
  }
  for (const base of await archive.bases(window, 0)) {
    if (base.index < from) yield manifestName(window, base);
  }
  // Parts without a manifest are from uploads that failed, unless they are newer than all bases.
  const complete = new Set(bases.map((base) => manifestName(window, base)));
  const newest = isLive ? (bases.at(-1)?.index ?? 0) : Number.POSITIVE_INFINITY;
  for await (const { name } of archive.list(`${window}/parts/`)) {
    const parsed = parseName(name);
    if (parsed?.kind !== "part") continue;
    const { base } = parsed;
    const isOrphan = base.index <= newest && !complete.has(manifestName(window, base));
    if (base.index < from || isOrphan) yield name;
  }
  // Only the next segment's name says where one ends, so the last one always stays.
  let previous: string | undefined;
  for await (const { name, first } of archive.segments(window, 0)) {
    if (first > from + 1) break;
    if (previous !== undefined) yield previous;
    previous = name;
  }
}

/** Readers skip a retired window. That marker goes last, so that a later run finds what is left. */
async function removeWindow(archive: Archive, window: string): Promise<number> {
  const retired = markerName(window, RETIRED);
  await archive.create(retired, archive.seal(retired, {}));
  async function* names(): AsyncGenerator<string, void> {
    for (const prefix of [`${window}/`, `${MARKERS}${window}-`]) {
      for await (const { name } of archive.list(prefix)) {
        if (name !== retired && parseName(name) !== undefined) yield name;
      }
    }
  }
  const removed = await removeAll(archive, names());
  await archive.remove(retired);
  return removed;
}

async function removeAll(archive: Archive, names: AsyncIterable<string>): Promise<number> {
  let removed = 0;
  const batch: string[] = [];
  const flush = () => Promise.all(batch.splice(0).map((name) => archive.remove(name)));
  for await (const name of names) {
    removed++;
    if (batch.push(name) === backupLimits.requestsInFlight) await flush();
  }
  await flush();
  return removed;
}
