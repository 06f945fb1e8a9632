import { join } from "node:path";
import { createPrng } from "@kvorum/base";
import { extendCrc32c } from "@kvorum/base/checksum";
import { FUZZ_TIMEOUT_MS, fuzz, type Mutator, scaled } from "@kvorum/base/testing";
import { beforeAll, expect, test } from "vitest";
import { MessageWriter } from "../codec/message-writer.ts";
import { StorageError } from "../storage-error.ts";
import { EntryReader } from "./entry-reader.ts";
import { listSegments, readValidSnapshots, readWal } from "./read-wal.ts";
import { RecordType } from "./records.ts";
import { scanSegments } from "./scan.ts";
import { type SegmentName, segmentName } from "./segment-name.ts";
import {
  CONF_STATE,
  createWal,
  hardState,
  makeEntries,
  newFileSystem,
  openWal,
  START,
  SYNC,
  texts,
  WAL_DIRECTORY,
} from "./test-support.ts";

const SEGMENT_BYTES = 2048;
const SNAPSHOT = { index: 12, term: 1 };

interface Segment {
  name: SegmentName;
  /** Without the crc record at its head. */
  readonly records: { readonly type: number; readonly data: Uint8Array }[];
}

/** A few segments, with a snapshot record and with entries that a new leader has replaced. */
const valid: Segment[] = [];

beforeAll(async () => {
  const prng = createPrng(1);
  const fs = await newFileSystem();
  const wal = await createWal(fs, SEGMENT_BYTES);
  for (const [index, term] of [
    [1, 1],
    [7, 1],
    [13, 1],
    [17, 2],
    [23, 2],
    [29, 2],
  ] as const) {
    const entries = makeEntries(index, 6, { term, bytes: 100, prng });
    await wal.append(hardState(index - 1, term), entries, SYNC);
    if (index === 13) await wal.saveSnapshot({ ...SNAPSHOT, confState: CONF_STATE });
  }
  await wal.close();
  for (const name of await listSegments(fs, WAL_DIRECTORY)) {
    const records: Segment["records"] = [];
    const onRecord = (record: Segment["records"][number]) => void records.push(record);
    await scanSegments({ fs, directory: WAL_DIRECTORY, segments: [name], onRecord });
    valid.push({ name, records });
  }
});

test("a mutated WAL is read, repaired or refused", { timeout: FUZZ_TIMEOUT_MS }, async () => {
  const outcomes = await fuzz({ name: "WAL", inputs: scaled(200), run });
  const reached = ["open: read", "repaired", "with bad content", "slice bounds out of range"];
  for (const outcome of reached) expect(outcomes).toContain(outcome);
});

async function run(mutator: Mutator, count: (outcome: string) => void): Promise<void> {
  const fs = await newFileSystem();
  const directory = WAL_DIRECTORY;
  await fs.makeDirectory(directory);
  for (const [name, bytes] of filesOf(mutator)) await fs.writeFile(join(directory, name), bytes);
  const attempt = async <Result>(name: string, read: () => Promise<Result>) => {
    try {
      const result = await read();
      count(`${name}: read`);
      return result;
    } catch (error) {
      if (!(error instanceof StorageError) || error.code === "IO") throw error;
      count(`${name}: ${error.message.replace(/^\S+ at offset \d+: /, "").split(";")[0]}`);
      return undefined;
    }
  };
  const snapshot = mutator.pick([START, SNAPSHOT]);
  await attempt("tool", () => readWal({ fs, directory, snapshot }));
  await attempt("snapshots", () => readValidSnapshots(fs, directory, snapshot.index));
  await attempt("rescue", () => readWal({ fs, directory, snapshot, onCorruption: () => {} }));
  const termAt = (index: number) => (index < 17 ? 1 : 2);
  const wanted = { first: 1 + mutator.below(34), last: 34, termAt, bytesMax: 2_000 };
  await attempt("entries", () => new EntryReader({ fs, directory }).read(wanted));
  const open = async () => {
    const opened = await openWal(fs, { segmentBytes: SEGMENT_BYTES, snapshot });
    await opened.wal.close();
    return opened;
  };
  const first = await attempt("open", open);
  if (first === undefined) return;
  if (first.repair !== undefined) count("repaired");
  expect(first.entries.filter(({ index }, i) => index !== snapshot.index + 1 + i)).toEqual([]);
  const second = await open();
  expect([second.repair, texts(second.entries)]).toEqual([undefined, texts(first.entries)]);
}

function filesOf(mutator: Mutator): Map<string, Buffer> {
  const segments = valid.map(({ name, records }) => ({ name, records: [...records] }));
  for (let changes = mutator.below(4); changes > 0; changes--) {
    mutateSegment(mutator, mutator.pick(segments));
  }
  const files = new Map<string, Buffer>();
  // Most inputs keep their frames and checksums, or they would get no further than those.
  const rarity = mutator.oneIn(3) ? 40 : 2 ** 30;
  let crc = 0;
  for (const { name, records } of segments) {
    const head = { type: RecordType.Crc, data: Buffer.alloc(0) };
    const frames = [head, ...records].map(({ type, data }) => {
      crc = extendCrc32c(data, crc);
      const record = new MessageWriter().number(1, type).number(2, crc).bytes(3, data).finish();
      const frame = frameOf(mutator.oneIn(rarity) ? mutator.protobuf(record) : record);
      if (mutator.oneIn(2 * rarity)) mutator.overwrite(frame, { at: 0, bytes: 8 });
      return frame;
    });
    const bytes = Buffer.concat([...frames, Buffer.alloc(mutator.pick([0, 8, 600]))]);
    const sector = 512 * mutator.below(bytes.length / 512);
    if (mutator.oneIn(20)) bytes.subarray(sector, sector + 512).fill(0);
    if (!mutator.oneIn(60)) files.set(name.name, mutator.oneIn(15) ? mutator.bytes(bytes) : bytes);
  }
  return files;
}

function mutateSegment(mutator: Mutator, segment: Segment): void {
  const { name, records } = segment;
  // Entries would take nearly all mutations otherwise.
  const type = mutator.pick(Object.values(RecordType));
  const ofType = records.filter((record) => record.type === type);
  const record = mutator.pick(ofType.length > 0 ? ofType : records);
  if (record === undefined) return;
  const at = records.indexOf(record);
  const near = (number: number) => Number(mutator.integer(BigInt(number)) % 2n ** 53n);
  switch (mutator.below(12)) {
    case 0:
      records.splice(at, 1 + mutator.below(3));
      break;
    case 1:
      records.splice(mutator.below(records.length), 0, record);
      break;
    case 2:
      records[at] = { ...record, type: mutator.below(7) };
      break;
    case 3:
      segment.name = segmentName(
        mutator.oneIn(3) ? near(name.sequence) : name.sequence,
        near(name.index),
      );
      break;
    default:
      records[at] = { ...record, data: mutator.protobuf(record.data) };
  }
}

function frameOf(record: Buffer): Buffer {
  const padding = -record.length & 7;
  const frame = Buffer.alloc(8 + record.length + padding);
  frame.writeUInt32LE(record.length);
  if (padding > 0) frame[7] = 0x80 | padding;
  record.copy(frame, 8);
  return frame;
}
