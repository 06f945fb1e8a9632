import { join } from "node:path";
import { WireError } from "@kvorum/api";
import { REPLACE_MEMBER } from "@kvorum/backends";
import { type FileSystem, messageOf, SALVAGE_MEMBER } from "@kvorum/base";
import { extendCrc32c } from "@kvorum/base/checksum";
import { SECTOR_BYTES } from "../limits.ts";
import { fromSystemError, StorageError } from "../storage-error.ts";
import { FrameReader } from "./frame-reader.ts";
import { findLaterWrite } from "./later-write.ts";
import { decodeRecord, RecordType, stampInHardState, type WalRecord } from "./records.ts";
import type { SegmentName } from "./segment-name.ts";

/** The end of the last segment, where a power loss cut a write short. */
export interface TornTail {
  readonly path: string;
  /** The end of the last good record. */
  readonly offsetBytes: number;
  readonly reason: string;
}

export interface ScanEnd {
  /** The checksum that the next record continues. */
  readonly crc: number;
  /** The checksum that the last segment continues; undefined if it has no crc record. */
  readonly headCrc: number | undefined;
  /** Where the data of the last segment end. */
  readonly offsetBytes: number;
  readonly torn: TornTail | undefined;
}

export interface ScanOptions {
  readonly fs: FileSystem;
  readonly directory: string;
  /** In order and without a gap. */
  readonly segments: readonly SegmentName[];
  /** Receives every record except crc records. The data is a view. May throw WireError. */
  readonly onRecord: (record: WalRecord) => void;
  /** True if `onRecord` keeps no such view. Allocating fresh memory takes longer than the read. */
  readonly reusesMemory?: boolean;
  /** Reads the rest of the last segment too, and refuses an end that later writes have followed. */
  readonly refusesHoles?: boolean;
  /** What `secureLog` has returned, if nothing was written since. */
  readonly zerosFrom?: number | undefined;
  /** If given, it takes the error of a corrupt or unreadable record, and the scan ends there. */
  readonly onCorruption?: ((error: StorageError) => void) | undefined;
}

/**
 * Reads segments from start to end and checks frames and the checksum chain.
 * @throws StorageError "CORRUPT" for corruption other than a torn tail, "IO"
 */
export async function scanSegments(options: ScanOptions): Promise<ScanEnd> {
  const { fs, directory, segments, onRecord, reusesMemory = false } = options;
  let end: ScanEnd = { crc: 0, headCrc: undefined, offsetBytes: 0, torn: undefined };
  for (const [i, segment] of segments.entries()) {
    const path = join(directory, segment.name);
    try {
      await using reader = await FrameReader.open(fs, path, { reusesMemory });
      const isLast = i === segments.length - 1;
      const scan = new SegmentScan(reader, end.crc, isLast, onRecord);
      end = await scan.run();
      if (isLast && options.refusesHoles) end = await scan.refuseHole(end, options.zerosFrom);
    } catch (cause) {
      const error = fromSystemError(cause, "read", path);
      if (options.onCorruption === undefined) throw error;
      options.onCorruption(error);
      break;
    }
  }
  return end;
}

/** The error for corruption at an offset of a WAL segment. */
export function corruptLog(
  what: string,
  place: { readonly path: string; readonly offsetBytes: number; readonly cause?: unknown },
): StorageError {
  const advice = `the WAL is corrupt in a way that a power loss does not explain; ${REPLACE_MEMBER}`;
  const message = `${place.path} at offset ${place.offsetBytes}: ${what}`;
  return new StorageError("CORRUPT", message, { ...place, remedy: `${advice}. ${SALVAGE_MEMBER}` });
}

class SegmentScan {
  readonly #reader: FrameReader;
  readonly #isLast: boolean;
  readonly #onRecord: (record: WalRecord) => void;
  #crc: number;
  #headCrc: number | undefined;
  #isStamped = false;

  constructor(
    reader: FrameReader,
    crc: number,
    isLast: boolean,
    onRecord: (record: WalRecord) => void,
  ) {
    this.#reader = reader;
    this.#crc = crc;
    this.#isLast = isLast;
    this.#onRecord = onRecord;
  }

  async run(): Promise<ScanEnd> {
    for (;;) {
      const status = this.#reader.peek();
      if (status === "refill") await this.#reader.refill();
      else if (status === "end") return this.#end(undefined);
      else if (status === "short") {
        const reason = `the file ends at ${this.#reader.sizeBytes}, within a record`;
        if (this.#isLast) return this.#end(reason);
        throw this.#corrupt(`${reason}, and it is not the last segment`);
      } else {
        const torn = this.#take();
        if (torn !== undefined) return this.#end(torn);
        this.#reader.advance();
      }
    }
  }

  /** @returns `end`, or a later one if the WAL has grown since */
  async refuseHole(end: ScanEnd, zerosFrom: number | undefined): Promise<ScanEnd> {
    const { offsetBytes } = end;
    const gap = { offsetBytes, isStamped: this.#isStamped, zerosFrom };
    const later = await findLaterWrite(this.#reader.file, gap);
    if (later === undefined) return end;
    // A running member may have written both places since the first one was read.
    await this.#reader.refill();
    const again = await this.run();
    if (again.offsetBytes > offsetBytes) return again;
    const what = again.torn?.reason ?? "zeros in place of a record";
    throw this.#corrupt(`${what}, though the record at offset ${later} was written after its sync`);
  }

  /** @returns why the frame is torn, or undefined when it is good */
  #take(): string | undefined {
    const reader = this.#reader;
    let record: WalRecord;
    try {
      record = decodeRecord(reader.bytes, reader.recordStart, reader.recordEnd);
    } catch (cause) {
      return this.#tornOrCorrupt(`a record that can't be decoded (${messageOf(cause)})`, cause);
    }
    if (record.type === RecordType.Crc) {
      // Reading may start at any segment: its crc record then gives the value to continue.
      if (this.#crc !== 0 && record.crc !== this.#crc) {
        throw this.#corrupt(
          `a crc record of ${hex(record.crc)} where the segment before ends with ` +
            `${hex(this.#crc)}: a segment is corrupt, replaced or missing`,
        );
      }
      this.#crc = record.crc;
      this.#headCrc ??= record.crc;
      return undefined;
    }
    const crc = extendCrc32c(record.data, this.#crc);
    if (crc !== record.crc) {
      return this.#tornOrCorrupt(`checksum ${hex(record.crc)} where ${hex(crc)} was expected`);
    }
    this.#crc = crc;
    try {
      if (record.type === RecordType.State)
        this.#isStamped = stampInHardState(record.data) !== undefined;
      this.#onRecord(record);
    } catch (cause) {
      if (cause instanceof StorageError) throw this.#withLocation(cause);
      if (!(cause instanceof WireError)) throw cause;
      throw this.#corrupt(`a record of type ${record.type} with bad content`, cause);
    }
    return undefined;
  }

  #tornOrCorrupt(what: string, cause?: unknown): string {
    if (this.#isLast && this.#hasZeroSector()) return `${what}, with a sector that was not written`;
    throw this.#corrupt(what, cause);
  }

  /** Power loss leaves whole sectors unwritten, and the WAL is written over zeros. */
  #hasZeroSector(): boolean {
    const { bytes, recordStart, paddedEnd, position } = this.#reader;
    const fileOffsetOfBytes = position + 8 - recordStart;
    for (let start = recordStart; start < paddedEnd;) {
      const inSector = (fileOffsetOfBytes + start) % SECTOR_BYTES;
      const end = Math.min(paddedEnd, start + SECTOR_BYTES - inSector);
      let at = start;
      while (at < end && bytes[at] === 0) at++;
      if (at === end) return true;
      start = end;
    }
    return false;
  }

  #end(tornReason: string | undefined): ScanEnd {
    const { path, position } = this.#reader;
    const torn =
      tornReason === undefined ? undefined : { path, offsetBytes: position, reason: tornReason };
    return { crc: this.#crc, headCrc: this.#headCrc, offsetBytes: position, torn };
  }

  #corrupt(what: string, cause?: unknown): StorageError {
    const { path, position } = this.#reader;
    return corruptLog(what, { path, offsetBytes: position, cause });
  }

  #withLocation(error: StorageError): StorageError {
    const { path, position } = this.#reader;
    const message = `${path} at offset ${position}: ${error.message}`;
    return new StorageError(error.code, message, { path, offsetBytes: position, cause: error });
  }
}

function hex(crc: number): string {
  return `0x${crc.toString(16).padStart(8, "0")}`;
}
