import type { LogIndex } from "@kvorum/base";
import type { Archive, ListedSegment } from "../archive.js";
import { objectError } from "../backup-error.js";
import type { Segment } from "../format/entries.js";
import type { Manifest } from "../format/headers.js";
import { partName, segmentName } from "../format/names.js";
import { backupLimits } from "../limits.js";

/**
 * The segments with the entries after `index`, in order and without a hole. They may overlap.
 * @throws BackupError only when the reader gets to the object concerned
 */
export async function* readLog(
  archive: Archive,
  window: string,
  index: LogIndex,
): AsyncGenerator<Segment, void> {
  const start = await archive.segmentAt(window, index + 1);
  const listed = archive.segments(window, start === undefined ? index : start.first - 1);
  let end: LogIndex | undefined;
  const read = (segment: ListedSegment) => archive.readSegment(segment);
  for await (const [{ first }, reading] of prefetch(listed, read)) {
    const reached = Math.max(index, end ?? 0);
    if (first > reached + 1) {
      throw objectError("MISSING", segmentName(window, (end ?? index) + 1), "is missing");
    }
    const segment = await reading;
    end = Math.max(end ?? 0, segment.header.last);
    if (end > reached) yield segment;
  }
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

async function* prefetch<Item extends { readonly sizeBytes: number }, Loaded>(
  items: AsyncIterable<Item>,
  load: (item: Item) => Promise<Loaded>,
): AsyncGenerator<readonly [Item, Promise<Loaded>], void> {
  const queue: (readonly [Item, Promise<Loaded>])[] = [];
  let bytes = 0;
  try {
    for await (const item of items) {
      const loading = load(item);
      // The reader meets a failure when it gets there, or never if it stops earlier.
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
