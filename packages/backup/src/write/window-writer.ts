import { isDeepStrictEqual } from "node:util";
import { type Clock, freeMemory, type LogIndex } from "@kvorum/base";
import type { Archive } from "../archive.js";
import { BackupError } from "../backup-error.js";
import { compressEntries, fingerprintOf, packEntries } from "../format/entries.js";
import type { SegmentHeader } from "../format/headers.js";
import { segmentName } from "../format/names.js";
import { backupLimits } from "../limits.js";
import type { Head } from "./locate.js";
import { type Marks, timeRuns } from "./marks.js";
import { applyRetention } from "./retention.js";
import type { BackupLogger, BackupSource } from "./source.js";
import type { BackupStatus } from "./status.js";
import { uploadBase } from "./upload-base.js";

export interface WindowWriterOptions {
  /** Bound to `signal`. */
  readonly archive: Archive;
  readonly signal: AbortSignal;
  readonly source: BackupSource;
  readonly marks: Marks;
  readonly status: BackupStatus;
  readonly clock: Clock;
  readonly logger: BackupLogger;
  readonly retentionMs: number;
}

/** Why a writer can't go on: another has taken the next name, or the window has to end. */
export type Interruption =
  | { readonly kind: "conflict" }
  | { readonly kind: "gap"; readonly reason: string };

interface SealedSegment {
  readonly name: string;
  readonly header: SegmentHeader;
  readonly bytes: Buffer;
  readonly costBytes: number;
}

/**
 * Appends to one window during one term: segments, and now and then a base.
 *
 * A segment's name depends only on its predecessor, so of two writers only one can create it. Two
 * rules keep the log whole even on a server that overwrites: a retry sends the same bytes, and a
 * writer's first segment has a single proposal, so a deposed leader's late upload covers it.
 */
export class WindowWriter {
  readonly #options: WindowWriterOptions;
  #head: Head;
  #isFirstSegment = true;
  #unconfirmed: SealedSegment | undefined;
  #retentionDueMs = 0;
  #lostReason: string | undefined;
  /** Tells a base that waits for the log to look again. */
  #wake: (() => void) | undefined;

  constructor(options: WindowWriterOptions, head: Head) {
    this.#options = options;
    this.#head = head;
    options.signal.addEventListener("abort", () => this.#wake?.());
  }

  get head(): Head {
    return this.#head;
  }

  /** Uploads one segment, with entries up to `last` at most. */
  async ship(last: LogIndex): Promise<Interruption | undefined> {
    const { archive, status } = this.#options;
    this.#unconfirmed ??= await this.#cut(last);
    if (this.#unconfirmed === undefined) {
      return { kind: "gap", reason: `the entries after ${this.#head.index} have left the WAL` };
    }
    const { name, header, bytes, costBytes } = this.#unconfirmed;
    if (!(await archive.create(name, bytes))) return { kind: "conflict" };
    this.#unconfirmed = undefined;
    this.#isFirstSegment = false;
    status.uploadedBytes += bytes.length;
    freeMemory(bytes);
    this.#head = {
      ...this.#head,
      ...{ index: header.last, fingerprint: header.fingerprint, mark: header.marks.at(-1)! },
      replayBytes: this.#head.replayBytes + costBytes,
    };
    this.#wake?.();
    return undefined;
  }

  /** Set once `maintain` finds that the target has lost what this window needs. */
  get lostReason(): string | undefined {
    return this.#lostReason;
  }

  /** Takes a base and applies retention, if they are due. May run while `ship` does. */
  async maintain(): Promise<void> {
    const { archive, clock, logger, retentionMs } = this.#options;
    if (this.#isBaseDue()) await this.#takeBase();
    if (clock.nowMs() < this.#retentionDueMs) return;
    const { window, base } = this.#head;
    try {
      // Segments without a base are useless, and nothing else would notice an emptied target.
      await archive.readManifest(window, base.mark);
      if (!(await archive.markers()).has(window)) this.#lostReason = "its marker is missing";
    } catch (error) {
      if (!(error instanceof BackupError)) throw error;
      this.#lostReason = error.message;
    }
    if (this.#lostReason !== undefined) return;
    const objects = await applyRetention(archive, window, clock.wallMs() - retentionMs);
    if (objects > 0) logger.info("removed expired backup objects", { objects });
    const intervalMs = Math.min(backupLimits.retentionIntervalMsMax, retentionMs / 4);
    this.#retentionDueMs = clock.nowMs() + intervalMs;
  }

  async #cut(last: LogIndex): Promise<SealedSegment | undefined> {
    const { archive, source, marks } = this.#options;
    const head = this.#head;
    const pieces: Buffer[] = [];
    let entriesBytes = 0;
    let index = head.index;
    let fingerprint: string | undefined;
    const bytesMax = this.#isFirstSegment ? 0 : backupLimits.segmentBytes;
    // A segment ends with a proposal, since only that has a fingerprint of its own.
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
    const header: SegmentHeader = {
      previous: head.fingerprint,
      last: index,
      fingerprint,
      entriesBytes,
      marks: own.length > 0 ? own : [head.mark],
      times: timeRuns(revisions, (revision) => source.timeOf(revision)),
      base: head.base.mark.index,
      replayBytes: head.replayBytes + costBytes,
    };
    const name = segmentName(head.window, head.index + 1);
    const packed = pieces.length === 1 ? pieces[0]! : Buffer.concat(pieces);
    if (pieces.length > 1) pieces.forEach(freeMemory);
    const body = await compressEntries(packed);
    freeMemory(packed);
    const bytes = archive.seal(name, header, [body]);
    freeMemory(body);
    return { name, header, costBytes, bytes };
  }

  #isBaseDue(): boolean {
    const { source, clock, retentionMs } = this.#options;
    const { index, base, replayBytes } = this.#head;
    if (index === base.mark.index) return false;
    return (
      replayBytes >= Math.max(backupLimits.replayBytesMin, source.storeBytes()) ||
      clock.wallMs() - base.mark.timeMs >= Math.min(backupLimits.baseAgeMsMax, retentionMs / 2) ||
      !isDeepStrictEqual(base.rules, source.rules)
    );
  }

  async #takeBase(): Promise<void> {
    const { signal } = this.#options;
    const { window, replayBytes: coveredBytes } = this.#head;
    const { manifest } = await uploadBase({
      ...this.#options,
      windowFor: async () => window,
      // Then a base beyond the end of the log proves that segments are missing.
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
    this.#head = { ...this.#head, base: manifest, replayBytes };
  }
}
