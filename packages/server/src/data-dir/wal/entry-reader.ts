import { join } from "node:path";
import { WireError, WireReader } from "@kvorum/api";
import type { FileSystem, LogIndex, Term } from "@kvorum/base";
import { extendCrc32c } from "@kvorum/base/checksum";
import type { Entry } from "@kvorum/raft";
import { decodeEntry } from "../codec/decode-entry.ts";
import { fromSystemError, StorageError } from "../storage-error.ts";
import { FrameReader } from "./frame-reader.ts";
import { listSegments } from "./read-wal.ts";
import { decodeRecord, RecordType } from "./records.ts";
import { corruptLog } from "./scan.ts";
import type { SegmentName } from "./segment-name.ts";

/** The entries to read. They must be committed and durable, in segments that are not purged. */
export interface WantedEntries {
  readonly first: LogIndex;
  readonly last: LogIndex;
  /**
   * The WAL also holds entries that a leader has replaced. Their terms tell them apart, except from
   * the conf changes of --force-new-cluster, so the caller must substitute its own conf changes.
   */
  readonly termAt: (index: LogIndex) => Term | undefined;
  /** Limit on the entries' data. At least one entry is read. */
  readonly bytesMax: number;
}

/** Where a read resumes: the end of a frame, and the checksum that the next frame continues. */
interface Place {
  readonly segment: SegmentName;
  readonly position: number;
  readonly crc: number;
}

/** How many cursors are cached. Each serves a follower or two. */
const CURSORS_MAX = 8;

/**
 * Reads entries back from the WAL while it is being written, for followers and for an apply loop
 * that need entries no longer in memory. A read that continues an earlier one resumes at a cached
 * cursor; any other read scans a segment from its beginning.
 */
export class EntryReader {
  readonly #fs: FileSystem;
  readonly #directory: string;
  /** Keyed by the index of the next entry, least recently used first. */
  readonly #cursors = new Map<LogIndex, Place>();

  constructor(options: { readonly fs: FileSystem; readonly directory: string }) {
    this.#fs = options.fs;
    this.#directory = options.directory;
  }

  /** @throws StorageError "NOT_FOUND" | "CORRUPT" | "IO" */
  async read(wanted: WantedEntries): Promise<Entry[]> {
    const segments = () => listSegments(this.#fs, this.#directory);
    const { first } = wanted;
    let cursor = this.#cursors.get(first) ?? cursorBefore(await segments(), first);
    this.#cursors.delete(first);
    while (cursor !== undefined) {
      const { entries, next } = await this.#readSegment(cursor, wanted);
      if (entries.length > 0) {
        this.#remember(first + entries.length, next);
        return entries;
      }
      const { sequence } = cursor.segment;
      const segment = (await segments()).find((candidate) => candidate.sequence === sequence + 1);
      cursor = segment && { segment, position: 0, crc: 0 };
    }
    const text = `entry ${first} is not in the log any more`;
    throw new StorageError("NOT_FOUND", `${this.#directory}: ${text}`);
  }

  async #readSegment(
    { segment, position, crc }: Place,
    wanted: WantedEntries,
  ): Promise<{ readonly entries: Entry[]; readonly next: Place }> {
    const path = join(this.#directory, segment.name);
    try {
      await using reader = await FrameReader.open(this.#fs, path, { position });
      try {
        const entries: Entry[] = [];
        const end = await readEntries(reader, crc, wanted, entries);
        return { entries, next: { segment, position: reader.position, crc: end } };
      } catch (cause) {
        if (!(cause instanceof WireError)) throw cause;
        const what = `a record that can't be decoded (${cause.message})`;
        throw corruptLog(what, { path, offsetBytes: reader.position, cause });
      }
    } catch (cause) {
      throw fromSystemError(cause, "read", path);
    }
  }

  #remember(next: LogIndex, cursor: Place): void {
    this.#cursors.set(next, cursor);
    const [oldest] = this.#cursors.keys();
    if (this.#cursors.size > CURSORS_MAX) this.#cursors.delete(oldest!);
  }
}

/**
 * The start of the last segment that may hold the entry. If it was replaced, later ones hold it.
 */
function cursorBefore(segments: readonly SegmentName[], index: LogIndex): Place | undefined {
  const segment = segments.findLast((candidate) => candidate.index <= index);
  return segment && { segment, position: 0, crc: 0 };
}

/**
 * Reads up to the end of the segment, or until there are enough entries.
 * @param crc the previous frame's checksum; 0 at the beginning of a segment
 * @returns the checksum of the last frame
 */
async function readEntries(
  reader: FrameReader,
  crc: number,
  { first, last, termAt, bytesMax }: WantedEntries,
  into: Entry[],
): Promise<number> {
  let known = crc;
  let bytes = 0;
  for (let next = first; next <= last;) {
    const status = reader.peek();
    if (status === "refill") {
      // Not worth another turn of the event loop.
      if (bytes * 2 >= bytesMax) break;
      await reader.refill(bytesMax - bytes);
      continue;
    }
    if (status !== "frame") break;
    const record = decodeRecord(reader.bytes, reader.recordStart, reader.recordEnd);
    if (record.type !== RecordType.Crc && extendCrc32c(record.data, known) !== record.crc) {
      const message = `${reader.path} at offset ${reader.position}: a record with a wrong checksum`;
      throw new StorageError("CORRUPT", message);
    }
    if (record.type === RecordType.Entry) {
      const entry = decodeEntry(new WireReader(record.data));
      if (entry.index === next && entry.term === termAt(next)) {
        bytes += entry.data.length;
        if (into.length > 0 && bytes > bytesMax) break;
        into.push(entry);
        next++;
      }
    }
    known = record.crc;
    reader.advance();
  }
  return known;
}
