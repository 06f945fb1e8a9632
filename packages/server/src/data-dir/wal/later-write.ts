// Tells a hole in the last segment from a torn tail. A power loss tears only the last write, since a
// write begins when the one before it is durable. So a record of a later write proves corruption.
//
//   | write 1 | write 2, with a hole | write 3: entries, hard state | zeros
//                      ^ the scan ends ^ the hard state names this offset
import { WireError } from "@kvorum/api";
import type { File } from "@kvorum/base";
import { extendCrc32c } from "@kvorum/base/checksum";
import { READ_CHUNK_BYTES } from "../limits.ts";
import { decodeRecord, RecordType, stampInHardState } from "./records.ts";

/** Where the scan of a segment has ended. */
export interface Gap {
  readonly offsetBytes: number;
  /** Whether the last hard state before it has a stamp. */
  readonly isStamped: boolean;
  /** The segment is known to hold only zeros from here on; undefined: it is read to its end. */
  readonly zerosFrom?: number | undefined;
}

const LENGTH_BYTES = 8;

/** @returns the offset of a record that was written after the bytes at `gap` were durable */
export async function findLaterWrite(file: File, gap: Gap): Promise<number | undefined> {
  const bytes = await readData(file, gap);
  let crc: number | undefined;
  /** The types of the last two records, as long as each continues the checksum of the one before. */
  let types: number[] = [];
  for (let at = 0; at + LENGTH_BYTES < bytes.length;) {
    const offsetBytes = gap.offsetBytes + at;
    const frame = frameAt(bytes, at);
    at += LENGTH_BYTES;
    if (frame === undefined) continue;
    const { record, stamp } = frame;
    // A value may hold a copy of a WAL, but its stamps then name other offsets.
    if (stamp?.offsetBytes === offsetBytes && stamp.durableBytes > gap.offsetBytes)
      return offsetBytes;
    const isChained = crc !== undefined && extendCrc32c(record.data, crc) === record.crc;
    crc = record.crc;
    // The length of a record that is not known to be intact may be wrong.
    if (isChained) at = frame.end;
    else types = [];
    // etcd and Kvorum 0.3.0 write no stamps, but they sync after entries and their hard state.
    const followsSync = types[0] === RecordType.Entry && types[1] === RecordType.State;
    if (!gap.isStamped && followsSync && record.type === RecordType.Entry) return offsetBytes;
    types = stamp === undefined ? [...types.slice(-1), record.type] : [];
  }
  return undefined;
}

/** The record whose frame begins at `at`, if there is one. Its checksum may be wrong. */
function frameAt(bytes: Buffer, at: number) {
  const start = at + LENGTH_BYTES;
  if (bytes[start] !== 0x08 || bytes[start + 2] !== 0x10) return undefined;
  const length = bytes.readUInt32LE(at);
  if (bytes.readUIntLE(at + 4, 3) !== 0 || start + length > bytes.length) return undefined;
  try {
    const record = decodeRecord(bytes, start, start + length);
    const stamp = record.type === RecordType.State ? stampInHardState(record.data) : undefined;
    return { record, stamp, end: start + length + (-length & 7) };
  } catch (error) {
    if (error instanceof WireError) return undefined;
    throw error;
  }
}

/** The file from the gap on, without the chunks of zeros at its end. */
async function readData(file: File, { offsetBytes, zerosFrom = Infinity }: Gap): Promise<Buffer> {
  const zeros = Buffer.alloc(Math.min(READ_CHUNK_BYTES, await file.sizeBytes()));
  const chunk = Buffer.allocUnsafe(zeros.length);
  const chunks: Buffer[] = [];
  let dataChunks = 0;
  for (let at = offsetBytes; ; at += chunks.at(-1)!.length) {
    const count = at < zerosFrom ? await file.read(chunk, at) : 0;
    if (count === 0) return Buffer.concat(chunks.slice(0, dataChunks));
    const [read, empty] = [chunk.subarray(0, count), zeros.subarray(0, count)];
    if (read.equals(empty)) chunks.push(empty);
    else dataChunks = chunks.push(Buffer.from(read));
  }
}
