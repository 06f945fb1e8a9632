import { join } from "node:path";
import { WireReader } from "@kvorum/api";
import type { FileSystem, LogIndex, Term } from "@kvorum/base";
import { type Entry, EntryType } from "@kvorum/raft";
import { isForcedChange } from "../../boot/force-new-cluster.ts";
import { decodeEntry } from "../../data-dir/codec/decode-entry.ts";
import { StorageError } from "../../data-dir/storage-error.ts";
import type { Position } from "../../data-dir/stores/position.ts";
import { EntryReader } from "../../data-dir/wal/entry-reader.ts";
import { FrameReader } from "../../data-dir/wal/frame-reader.ts";
import { listSegments } from "../../data-dir/wal/read-wal.ts";
import { decodeRecord, decodeWalSnapshot, RecordType } from "../../data-dir/wal/records.ts";
import { memberBackupLimits } from "./limits.ts";

/**
 * Reads applied entries back from the WAL, as far back as its files go.
 *
 * The WAL also holds entries that a leader later replaced, and only their terms tell them from the
 * applied ones. The Raft core forgets terms when it compacts its log. So this class records the
 * terms as entries are applied, and scans the WAL for those from before the member's start.
 *
 * It also records conf changes, because etcd's --force-new-cluster gives them the same term as the
 * entries that they replace.
 */
export class AppliedEntries {
  readonly #fs: FileSystem;
  readonly #directory: string;
  readonly #reader: EntryReader;
  /** Where each term begins, ascending. Entries before the first are unknown. */
  #terms: Position[] = [];
  /** The conf changes among the entries whose terms are known. */
  readonly #confChanges = new Map<LogIndex, Entry>();
  #lastIndex: LogIndex = 0;
  /** A moving average of the entries' size. */
  #entryBytes = 1024;
  /**
   * Whether a scan of the WAL may find applied entries older than those that `#terms` covers. It is
   * false once a leader's snapshot is known to have replaced those older entries.
   */
  #hasEarlier = true;

  constructor(wal: { readonly fs: FileSystem; readonly directory: string }) {
    this.#fs = wal.fs;
    this.#directory = wal.directory;
    this.#reader = new EntryReader(wal);
  }

  /** Call for each entry, in order. */
  applied(entry: Entry): void {
    const { index, term, data } = entry;
    this.#entryBytes += (data.length - this.#entryBytes) / 64;
    if (this.#lastIndex !== 0 && index !== this.#lastIndex + 1) {
      this.#terms = [];
      this.#hasEarlier = false;
    }
    this.#lastIndex = index;
    if (term !== this.#terms.at(-1)?.term) this.#terms.push({ index, term });
    if (entry.type !== EntryType.Normal) this.#confChanges.set(index, copyOf(entry));
  }

  /** One or more applied entries from `first` on; undefined if the WAL doesn't have that one. */
  async read(first: LogIndex, last: LogIndex): Promise<Entry[] | undefined> {
    if (termIn(this.#terms, first) === undefined && this.#hasEarlier) await this.#scanFrom(first);
    const terms = this.#terms;
    if (termIn(terms, first) === undefined) return undefined;
    const termAt = (index: LogIndex) => termIn(terms, index);
    // A read allocates `bytesMax`, and fills it even past the last entry, since WAL segments are
    // preallocated. So the size is estimated from the number of wanted entries.
    const expectedBytes = Math.ceil(2 * (last - first + 1) * this.#entryBytes);
    const bytesMax = Math.min(memberBackupLimits.readBytesMax, expectedBytes);
    try {
      const entries = await this.#reader.read({ first, last, termAt, bytesMax });
      return entries.map((entry) => this.#confChanges.get(entry.index) ?? entry);
    } catch (error) {
      const isCorrupt = error instanceof StorageError && error.code === "CORRUPT";
      const [oldest] = await listSegments(this.#fs, this.#directory);
      if (isCorrupt || oldest!.index > first) return undefined;
      throw error;
    }
  }

  /**
   * Whether --force-new-cluster has written an entry after `index`. Call `read` for `index` first.
   */
  isForcedAfter(index: LogIndex): boolean {
    return [...this.#confChanges.values()].some(
      (each) => each.index > index && isForcedChange(each),
    );
  }

  async #scanFrom(first: LogIndex): Promise<void> {
    const known = this.#terms[0];
    const segments = await listSegments(this.#fs, this.#directory);
    const start = segments.findLastIndex(({ index }) => index <= first);
    if (known === undefined || start < 0) return;
    const scan = new TermScan(known, this.#confChanges.get(known.index));
    for (const { name } of segments.slice(start)) {
      const path = join(this.#directory, name);
      const reader = await FrameReader.open(this.#fs, path, { reusesMemory: true });
      if (!(await scan.read(reader).finally(() => reader.close()))) continue;
      // A snapshot or another scan may have changed the terms meanwhile. This result is then
      // outdated.
      if (this.#terms[0] !== known) return;
      this.#terms = [...scan.terms, ...this.#terms];
      for (const entry of scan.confChanges) this.#confChanges.set(entry.index, entry);
      this.#hasEarlier = !scan.hasMetSnapshot;
      return;
    }
  }
}

/**
 * Scans the WAL up to a known committed entry, and applies its overwrites on the way. At that entry
 * the log before it is final, so the terms that were collected are those of the applied entries.
 */
class TermScan {
  terms: Position[] = [];
  readonly confChanges: Entry[] = [];
  hasMetSnapshot = false;
  readonly #end: Position;
  readonly #endChange: Entry | undefined;
  #lastIndex: LogIndex = 0;

  /** @param endChange the entry at `end`, if it is a conf change */
  constructor(end: Position, endChange: Entry | undefined) {
    this.#end = end;
    this.#endChange = endChange;
  }

  /**
   * Scans one segment.
   * @returns whether it has reached the committed entry
   */
  async read(reader: FrameReader): Promise<boolean> {
    for (let status = reader.peek(); ; status = reader.peek()) {
      if (status === "refill") await reader.refill();
      else if (status !== "frame") return false;
      else {
        const { type, data } = decodeRecord(reader.bytes, reader.recordStart, reader.recordEnd);
        if (type === RecordType.Snapshot) this.#snapshot(decodeWalSnapshot(data));
        if (type === RecordType.Entry && this.#entry(decodeEntry(new WireReader(data))))
          return true;
        reader.advance();
      }
    }
  }

  #entry(entry: Entry): boolean {
    const { index, term, data } = entry;
    while ((this.confChanges.at(-1)?.index ?? 0) >= index) this.confChanges.pop();
    while ((this.terms.at(-1)?.index ?? 0) >= index) this.terms.pop();
    const isAtEnd = index === this.#end.index && term === this.#end.term;
    if (isAtEnd && Buffer.compare(data, this.#endChange?.data ?? data) === 0) return true;
    if (entry.type !== EntryType.Normal) this.confChanges.push(copyOf(entry));
    if (term !== this.terms.at(-1)?.term) this.terms.push({ index, term });
    this.#lastIndex = index;
    return false;
  }

  /**
   * A snapshot that doesn't match the log came from a leader, and invalidates the entries before
   * it.
   */
  #snapshot({ index, term }: Position): void {
    const logged = termIn(this.terms, index);
    if (logged === undefined || (logged === term && index <= this.#lastIndex)) return;
    this.terms = [];
    this.confChanges.length = 0;
    this.hasMetSnapshot = true;
  }
}

function termIn(terms: readonly Position[], index: LogIndex): Term | undefined {
  for (let i = terms.length - 1; i >= 0; i--) if (terms[i]!.index <= index) return terms[i]!.term;
  return undefined;
}

/** Copies an entry, whose data is a view of a large buffer that may be reused. */
function copyOf(entry: Entry): Entry {
  return { ...entry, data: Uint8Array.from(entry.data) };
}
