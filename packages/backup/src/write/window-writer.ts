import { isDeepStrictEqual } from "node:util";
import { type Clock, freeMemory, type LogIndex } from "@kvorum/base";
import type { Archive } from "../archive.ts";
import { compressEntries, fingerprintOf, packEntries } from "../format/entries.ts";
import type { BaseAge, SegmentHeader } from "../format/headers.ts";
import { firstIndexOf, manifestName, segmentName, timelineOf } from "../format/names.ts";
import { readingsOf, runsBackwards } from "../format/readings.ts";
import { backupLimits } from "../limits.ts";
import { readWindow } from "../read/catalog.ts";
import { Audit } from "./audit.ts";
import { baseIntervalMs, retentionIntervalMs } from "./expiry.ts";
import type { Head } from "./locate.ts";
import { type Marks, timeRuns } from "./marks.ts";
import { readTargetClock } from "./read-target-clock.ts";
import type { BackupLogger, BackupSource } from "./source.ts";
import type { BackupStatus } from "./status.ts";
import { uploadBase } from "./upload-base.ts";

export interface WindowWriterOptions {
  /** Its calls are aborted by `signal`. */
  readonly archive: Archive;
  readonly signal: AbortSignal;
  readonly source: BackupSource;
  readonly marks: Marks;
  readonly status: BackupStatus;
  readonly clock: Clock;
  readonly logger: BackupLogger;
  readonly retentionMs: number;
  observedAgeMs(base: LogIndex): number;
  observedAges(): readonly BaseAge[];
}

/** Why a writer can't go on. */
export type Interruption =
  /** Another writer has created the next segment, or has begun a later window. */
  | { readonly kind: "conflict" }
  /** The target has lost the last object, so the archive's end must be located again. */
  | { readonly kind: "rollback"; readonly reason: string }
  /** The WAL no longer has the next entries, so the window must end. */
  | { readonly kind: "gap"; readonly reason: string };

interface SealedSegment {
  readonly name: string;
  readonly header: SegmentHeader;
  readonly bytes: Buffer;
  readonly costBytes: number;
  readonly clock: Pick<Head, "reading" | "steadyFrom" | "skewMs">;
}

/**
 * Appends segments, and now and then a base, to one window during one Raft term. format/names.ts
 * defines segments, bases and windows.
 *
 * A segment is named after its first index, so if two writers race, only one can create it. Some S3
 * servers overwrite instead, and two rules keep the log free of gaps even then. A retry sends the
 * same bytes. And a writer's first segment holds only one proposal, so if a deposed leader's late
 * upload overwrites it, that upload has the same entries, and maybe more.
 */
export class WindowWriter {
  readonly #options: WindowWriterOptions;
  #head: Head;
  #isFirstSegment = true;
  #unconfirmed: SealedSegment | undefined;
  readonly #audit: Audit;
  readonly #startMs: number;
  #auditDueMs = 0;
  #headCheckDueMs = 0;
  #isRestorable: boolean;
  /** What the audit has found to be lost. It is set until a new base replaces the lost data. */
  #loss: string | undefined;
  #interruption: Interruption | undefined;
  /** Wakes a base that is waiting for the log to reach its index. */
  #wake: (() => void) | undefined;

  /** @param isNew whether this member has just written the head's base */
  constructor(options: WindowWriterOptions, { head, isNew }: { head: Head; isNew: boolean }) {
    this.#options = options;
    this.#head = head;
    this.#isRestorable = isNew;
    this.#audit = new Audit(options.archive, head.index);
    this.#startMs = options.clock.nowMs();
    options.signal.addEventListener("abort", () => this.#wake?.());
  }

  get head(): Head {
    return this.#head;
  }

  /**
   * Whether the head is known to be restorable. False until an earlier leader's objects are
   * audited, and from a loss until the next base.
   */
  get isRestorable(): boolean {
    return this.#isRestorable;
  }

  /** Set once `maintain` finds that this writer can't go on. */
  get interruption(): Interruption | undefined {
    return this.#interruption;
  }

  /**
   * Uploads one segment, which ends at `last` or earlier.
   * @returns why the writer must stop, if so
   */
  async ship(last: LogIndex): Promise<Interruption | undefined> {
    const { archive, status } = this.#options;
    const rollback = await this.#checkHead();
    if (rollback !== undefined) return rollback;
    this.#unconfirmed ??= await this.#cut(last);
    if (this.#unconfirmed === undefined) {
      return { kind: "gap", reason: `the entries after ${this.#head.index} have left the WAL` };
    }
    const { name, header, bytes, costBytes, clock } = this.#unconfirmed;
    if (!(await archive.create(name, bytes))) return { kind: "conflict" };
    this.#unconfirmed = undefined;
    this.#isFirstSegment = false;
    status.uploadedBytes += bytes.length;
    const sizeBytes = bytes.length;
    freeMemory(bytes);
    this.#audit.uploaded({ first: this.#head.index + 1, sizeBytes });
    this.#head = {
      ...this.#head,
      ...clock,
      index: header.last,
      fingerprint: header.fingerprint,
      mark: header.marks.at(-1)!,
      object: { name, sizeBytes },
      replayBytes: this.#head.replayBytes + costBytes,
    };
    this.#wake?.();
    return undefined;
  }

  /** Audits the window and takes a base, if they are due. May run while `ship` does. */
  async maintain(): Promise<void> {
    const { clock } = this.#options;
    if (clock.nowMs() >= Math.min(this.#headCheckDueMs, this.#auditDueMs)) {
      this.#interruption ??= await this.#checkHead();
    }
    if (this.#interruption === undefined && clock.nowMs() >= this.#auditDueMs) {
      this.#interruption = await this.#checkWindows();
      if (this.#interruption === undefined) await this.#runAudit();
    }
    if (this.#interruption === undefined && this.#isBaseDue()) await this.#takeBase();
  }

  /**
   * Checks that the target still has the last object. A target that was rolled back or swapped
   * would accept the next segment without an error, and leave a gap.
   */
  async #checkHead(): Promise<Interruption | undefined> {
    const { archive, clock } = this.#options;
    const { name, sizeBytes } = this.#head.object;
    const found = await archive.sizeOf(name);
    this.#headCheckDueMs = clock.nowMs() + backupLimits.headCheckIntervalMs;
    if (found !== undefined && found === (sizeBytes ?? found)) return undefined;
    const problem = found === undefined ? "is missing" : "was replaced";
    return { kind: "rollback", reason: `object ${name} ${problem}` };
  }

  /**
   * Checks that a restore would use this writer's base: its window must be the timeline's last, and
   * the marker must not be past the base. Also replaces a lost marker.
   */
  async #checkWindows(): Promise<Interruption | undefined> {
    const { archive, logger } = this.#options;
    const { window, base } = this.#head;
    const windows = await archive.windows();
    for (const [name, from] of windows) {
      if (name <= window || timelineOf(name) !== timelineOf(window)) continue;
      if ((await readWindow(archive, name, from)) !== undefined) return { kind: "conflict" };
    }
    const from = windows.get(window);
    if (from !== undefined) return from > base.mark.index ? { kind: "conflict" } : undefined;
    const [first] = await archive.bases(window, 0);
    // A marker declares all earlier bases expired, and the listing may have omitted some. So the
    // marker is replaced here only for the window's very first base. Otherwise that is left to
    // retention, which knows what has expired.
    if (first?.index !== firstIndexOf(window)) return undefined;
    await archive.writeMarker(window, first.index);
    logger.warn("replaced a lost marker of the backup", { window });
    return undefined;
  }

  async #runAudit(): Promise<void> {
    const { clock, status, retentionMs } = this.#options;
    const loss = await this.#audit.run(this.#head);
    const intervalMs = Math.max(
      backupLimits.auditIntervalMsMin,
      (clock.nowMs() - this.#startMs) / 4,
    );
    this.#auditDueMs = clock.nowMs() + Math.min(intervalMs, retentionIntervalMs(retentionMs));
    if (loss !== undefined && this.#loss === undefined) {
      status.lost(loss);
      status.gap({ timeline: timelineOf(this.#head.window), reason: loss });
    }
    this.#loss = loss;
    this.#isRestorable = loss === undefined;
  }

  /**
   * Builds the next segment.
   * @returns undefined if the WAL no longer has its entries
   */
  async #cut(last: LogIndex): Promise<SealedSegment | undefined> {
    const { archive, source, marks } = this.#options;
    const head = this.#head;
    const pieces: Buffer[] = [];
    let entriesBytes = 0;
    let index = head.index;
    let fingerprint: string | undefined;
    const bytesMax = this.#isFirstSegment ? 0 : backupLimits.segmentBytes;
    // A segment must end with a proposal, since an empty entry has no unique fingerprint.
    do {
      const entries = await source.read(index + 1, entriesBytes < bytesMax ? last : index + 1);
      if (entries === undefined) return undefined;
      const piece = packEntries(entries);
      pieces.push(piece);
      entriesBytes += piece.length;
      index += entries.length;
      const lastEntry = entries.at(-1)!;
      fingerprint = lastEntry.length === 0 ? undefined : fingerprintOf(lastEntry);
      freeMemory(lastEntry);
    } while (fingerprint === undefined || (index < last && entriesBytes < bytesMax));
    const own = marks.upTo(index);
    const revisions = { first: head.mark.revision + 1, last: marks.covering(index)?.revision ?? 0 };
    const costBytes = entriesBytes + backupLimits.segmentCostBytes;
    const times = timeRuns(revisions, (revision) => source.timeOf(revision));
    let { reading, steadyFrom } = head;
    for (const next of readingsOf({ first: 0, header: { marks: own, times } }, reading)) {
      if (runsBackwards(reading, next)) steadyFrom = index;
      reading = next;
    }
    const { targetClock, skewMs } = await this.#compareClocks({ isCaughtUp: index >= last });
    const header: SegmentHeader = {
      previous: head.fingerprint,
      last: index,
      fingerprint,
      entriesBytes,
      marks: own.length > 0 ? own : [head.mark],
      times,
      base: head.base.mark.index,
      replayBytes: head.replayBytes + costBytes,
      steadyFrom,
      ages: this.#options.observedAges(),
      targetClock,
    };
    const name = segmentName(head.window, head.index + 1);
    const packed = pieces.length === 1 ? pieces[0]! : Buffer.concat(pieces);
    if (pieces.length > 1) pieces.forEach(freeMemory);
    const body = await compressEntries(packed);
    freeMemory(packed);
    const bytes = archive.seal(name, header, [body]);
    freeMemory(body);
    return { name, header, costBytes, bytes, clock: { reading, steadyFrom, skewMs } };
  }

  /**
   * Reads the target's clock for a segment. The member's clock may have been corrected while the
   * entries waited, so an earlier, larger skew is reported until all of them are shipped.
   */
  async #compareClocks({ isCaughtUp }: { readonly isCaughtUp: boolean }) {
    const oldMs = this.#head.skewMs;
    const now = await readTargetClock(this.#options.archive, this.#options.clock);
    const targetClock =
      now && Math.abs(oldMs) > Math.abs(now.skewMs) ? { ...now, skewMs: oldMs } : now;
    return { targetClock, skewMs: (isCaughtUp ? now : targetClock)?.skewMs ?? oldMs };
  }

  #isBaseDue(): boolean {
    const { source, clock, retentionMs } = this.#options;
    const { index, base, replayBytes } = this.#head;
    if (this.#loss !== undefined) return true;
    if (index === base.mark.index) return false;
    const wallAgeMs = clock.wallMs() - base.mark.timeMs;
    const ageMs = Math.max(wallAgeMs, this.#options.observedAgeMs(base.mark.index));
    return (
      replayBytes >= Math.max(backupLimits.replayBytesMin, source.storeBytes()) ||
      ageMs >= baseIntervalMs(retentionMs) ||
      // A base whose time lies in the future would otherwise delay the next one.
      wallAgeMs < -backupLimits.clockSkewMsMax ||
      !isDeepStrictEqual(base.rules, source.rules)
    );
  }

  async #takeBase(): Promise<void> {
    const { signal, marks } = this.#options;
    const { window, base, reading, replayBytes: coveredBytes } = this.#head;
    const { manifest } = await uploadBase({
      ...this.#options,
      after: base.mark,
      notBeforeMs: (marks.newest ?? reading).timeMs,
      windowFor: async () => window,
      // The manifest waits until the log has reached the base. So if a reader finds a base beyond
      // the log's end, it knows that segments are missing.
      beforeManifest: async (index) => {
        while (this.#head.index < index) {
          signal.throwIfAborted();
          await new Promise<void>((resolve) => {
            this.#wake = resolve;
          });
        }
      },
    });
    const replayBytes = this.#head.replayBytes - coveredBytes;
    // If no segment follows the old base, the head's object is its manifest. Retention will remove
    // that, so the new manifest takes its place.
    const endsWithBase = this.#head.object.name === manifestName(window, base.mark);
    const object = endsWithBase ? { name: manifestName(window, manifest.mark) } : this.#head.object;
    this.#head = { ...this.#head, base: manifest, replayBytes, object };
    // An audit runs next. Only that can confirm that the loss is repaired.
    this.#loss = undefined;
    this.#auditDueMs = 0;
  }
}
