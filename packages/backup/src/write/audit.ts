import type { LogIndex } from "@kvorum/base";
import type { Archive } from "../archive.ts";
import { asBackupError, objectError } from "../backup-error.ts";
import { manifestName } from "../format/names.ts";
import { checkParts, missingSegment, readLog } from "../read/read-objects.ts";
import type { Head } from "./locate.ts";

/**
 * Checks that the target still has what a restore of the newest state needs: the window's newest
 * base, and the log from there on. It compares the listed names and sizes with those that it knows.
 * It reads the segments only if these differ, or if an earlier leader wrote them.
 */
export class Audit {
  readonly #archive: Archive;
  /**
   * The size of each known segment, by its first index. They cover the log after `#from` without a
   * gap.
   */
  readonly #segments = new Map<LogIndex, number>();
  #from: LogIndex;

  /** @param from the index after which this writer's own segments begin */
  constructor(archive: Archive, from: LogIndex) {
    this.#archive = archive;
    this.#from = from;
  }

  uploaded(segment: { readonly first: LogIndex; readonly sizeBytes: number }): void {
    this.#segments.set(segment.first, segment.sizeBytes);
  }

  /**
   * Runs one audit.
   * @returns a description of what is lost; undefined if nothing is
   */
  async run(head: Head): Promise<string | undefined> {
    const { window, base } = head;
    try {
      const name = manifestName(window, base.mark);
      const isThere = (await this.#archive.sizeOf(name)) !== undefined;
      if (!isThere) throw objectError("MISSING", name, "is missing");
      await checkParts(this.#archive, window, base);
      if (head.index > base.mark.index) await this.#checkLog(head);
      return undefined;
    } catch (error) {
      return asBackupError(error).message;
    }
  }

  async #checkLog({ window, index, base }: Head): Promise<void> {
    const from = base.mark.index;
    const start = (await this.#archive.segmentAt(window, from + 1))?.first ?? from + 1;
    const listed = new Map<LogIndex, number>();
    for await (const { first, sizeBytes } of this.#archive.segments(window, start - 1)) {
      if (first > index) break;
      listed.set(first, sizeBytes);
    }
    // Segments before the one that holds the base's next entry are not needed.
    const known = [...this.#segments.keys()].filter((first) => first <= index);
    const needed = known.reduce(
      (last, first) => (first <= from + 1 ? Math.max(last, first) : last),
      0,
    );
    const isListed = (first: LogIndex) => listed.get(first) === this.#segments.get(first);
    if (this.#from <= from && known.every((first) => first < needed || isListed(first))) {
      for (const first of known) if (first < needed) this.#segments.delete(first);
      return;
    }
    let end = from;
    for await (const { header } of readLog(this.#archive, window, from)) {
      end = header.last;
      if (end >= index) break;
    }
    if (end < index) throw missingSegment(window, end);
    for (const first of known) this.#segments.delete(first);
    for (const [first, sizeBytes] of listed) this.#segments.set(first, sizeBytes);
    this.#from = from;
  }
}
