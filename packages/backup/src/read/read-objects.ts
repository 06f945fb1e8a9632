import type { LogIndex } from "@kvorum/base";
import type { Archive, ListedSegment } from "../archive.ts";
import { type BackupError, ignoreMissing, objectError } from "../backup-error.ts";
import { entriesOf, fingerprintOf, type Segment } from "../format/entries.ts";
import type { Manifest } from "../format/headers.ts";
import { parseName, partName, segmentName } from "../format/names.ts";
import { backupLimits } from "../limits.ts";

/**
 * Yields the segments that hold the entries after `index`, in order. They may overlap.
 * @throws BackupError for a missing or corrupt segment, but only when the reader reaches it
 */
export async function* readLog(
  archive: Archive,
  window: string,
  index: LogIndex,
): AsyncGenerator<Segment, void> {
  const start = await archive.segmentAt(window, index + 1);
  const listed = archive.segments(window, start === undefined ? index : start.first - 1);
  let end: LogIndex | undefined;
  const reached = () => Math.max(index, end ?? 0);
  // A listing may miss a segment that was written meanwhile, so gaps are tried by name.
  async function* unlisted(before: LogIndex): AsyncGenerator<Segment, void> {
    while (reached() + 1 < before) {
      const segment = await segmentAfter(archive, window, end ?? index);
      if (segment === undefined) return;
      end = segment.header.last;
      if (end > index) yield segment;
    }
  }
  const read = (segment: ListedSegment) => archive.readSegment(segment);
  for await (const [{ first }, reading] of prefetch(listed, read)) {
    yield* unlisted(first);
    const before = reached();
    if (first > before + 1) throw missingSegment(window, end ?? index);
    const segment = await reading;
    end = Math.max(end ?? 0, segment.header.last);
    if (end > before) yield segment;
  }
  yield* unlisted(Number.POSITIVE_INFINITY);
}

/** Reads by name the segment that begins right after `index`, if there is one. */
export function segmentAfter(
  archive: Archive,
  window: string,
  index: LogIndex,
): Promise<Segment | undefined> {
  const first = index + 1;
  return archive.readSegment({ name: segmentName(window, first), first }).catch(ignoreMissing);
}

/**
 * The error for a gap in the log.
 * @param after the last entry before the gap
 */
export function missingSegment(window: string, after: LogIndex): BackupError {
  return objectError("MISSING", segmentName(window, after + 1), "is missing");
}

/** Checks the presence and the size of a base's parts, without reading them. @throws BackupError */
export async function checkParts(archive: Archive, window: string, base: Manifest): Promise<void> {
  const { mark, parts, sizeBytes } = base;
  const folder = partName(window, mark, 0).replace(/\d+$/, "");
  // The parts' names are not collected, because a corrupt manifest could claim any count. All names
  // have the same length, so each part's envelope has the same size.
  const expectedBytes = sizeBytes + parts * archive.seal(partName(window, mark, 0), {}).length;
  let listedBytes = 0;
  for await (const { name, sizeBytes } of archive.list(folder)) {
    const isPart = parseName(name)?.kind === "part" && Number(name.slice(folder.length)) < parts;
    if (isPart) listedBytes += sizeBytes;
  }
  if (listedBytes === expectedBytes) return;
  // A listing may be stale, so each part is looked up before a loss is reported.
  let foundBytes = 0;
  for (let part = 0; part < parts; part++) {
    const name = partName(window, mark, part);
    const found = await archive.sizeOf(name);
    if (found === undefined) throw objectError("MISSING", name, "is missing");
    foundBytes += found;
  }
  if (foundBytes !== expectedBytes) throw objectError("ALTERED", `${folder}*`, "has a wrong size");
}

/** The bodies of a base's parts, in order. @throws BackupError */
export async function* readParts(
  archive: Archive,
  window: string,
  { mark, parts }: Manifest,
): AsyncGenerator<Buffer, void> {
  async function* listed() {
    for (let part = 0; part < parts; part++) {
      yield { name: partName(window, mark, part), sizeBytes: backupLimits.partBytes };
    }
  }
  for await (const [, reading] of prefetch(listed(), ({ name }) => archive.read(name))) {
    yield (await reading).body;
  }
}

/** Yields each item with the promise of its load, in order. Later items are loaded in advance. */
export async function* prefetch<Item extends { readonly sizeBytes: number }, Loaded>(
  items: AsyncIterable<Item>,
  load: (item: Item) => Promise<Loaded>,
): AsyncGenerator<readonly [Item, Promise<Loaded>], void> {
  const queue: (readonly [Item, Promise<Loaded>])[] = [];
  let bytes = 0;
  try {
    for await (const item of items) {
      const loading = load(item);
      // The consumer sees a failure when it awaits the promise. It may stop before that, so the
      // rejection must not count as unhandled.
      loading.catch(() => {});
      queue.push([item, loading]);
      bytes += item.sizeBytes;
      while (queue.length >= backupLimits.requestsInFlight || bytes >= backupLimits.prefetchBytes) {
        const next = queue.shift()!;
        bytes -= next[0].sizeBytes;
        yield next;
      }
    }
    while (queue.length > 0) yield queue.shift()!;
  } finally {
    await Promise.allSettled(queue.map(([, loading]) => loading));
  }
}

/**
 * Finds the first proposal at `index` or later in a window's log. A WAL that has the same proposal
 * shares the window's history up to there.
 * @returns undefined if the log ends before one
 * @throws BackupError
 */
export async function proposalFrom(
  archive: Archive,
  window: string,
  index: LogIndex,
): Promise<{ readonly index: LogIndex; readonly fingerprint: string } | undefined> {
  for await (const segment of readLog(archive, window, index - 1)) {
    const entries = await entriesOf(segment);
    const at = entries.findIndex((entry, i) => segment.first + i >= index && entry.length > 0);
    if (at >= 0) return { index: segment.first + at, fingerprint: fingerprintOf(entries[at]!) };
  }
  return undefined;
}
