// The disk space that the member's next start takes, under Kvorum and under etcd.
import { join } from "node:path";
import { WireReader } from "@kvorum/api";
import type { FileSystem, LogIndex } from "@kvorum/base";
import { decodeEntry } from "../../data-dir/codec/decode-entry.ts";
import type { DataDirPaths } from "../../data-dir/data-dir-paths.ts";
import {
  PREPARE_NEXT_AT_FILL,
  READ_CHUNK_BYTES,
  SEGMENT_BYTES,
  ZERO_AT_START_BYTES,
} from "../../data-dir/limits.ts";
import { listSegments } from "../../data-dir/wal/read-wal.ts";
import { RecordType, type WalRecord } from "../../data-dir/wal/records.ts";
import { scanSegments } from "../../data-dir/wal/scan.ts";
import type { SpaceDemand } from "./disk-space.ts";
import { REPLAY_FACTOR, START_EXTRA_BYTES } from "./limits.ts";

/** A stopped member whose directory is locked. */
export interface StoppedMember {
  readonly fs: FileSystem;
  readonly paths: DataDirPaths;
  /** The last entry that its store has. */
  readonly applied: LogIndex;
}

/**
 * For a start of Kvorum, which copies the last WAL segment and then recovers it. Its first write
 * may reserve the next segment. The WAL does that only with ample space, but it doesn't know how
 * much of that a long replay needs.
 */
export async function kvorumStartDemands(member: StoppedMember): Promise<SpaceDemand[]> {
  const { walDirectory, memberDirectory } = member.paths;
  const wal = await measureWal(member);
  const isNextReserved = wal.endBytes + START_EXTRA_BYTES >= SEGMENT_BYTES * PREPARE_NEXT_AT_FILL;
  const servingBytes = recoveryGrowth(wal) + (isNextReserved ? SEGMENT_BYTES : 0);
  const startBytes = Math.max(wal.copyBytes, servingBytes) - wal.preparedBytes + START_EXTRA_BYTES;
  return [{ directory: walDirectory, startBytes }, replayDemand(memberDirectory, wal)];
}

/**
 * For the way back, which replaces all segments by one with the pending entries. etcd's start
 * preallocates that segment and the next. Source: ZeroToEnd and filePipeline in etcd's wal package.
 */
export async function etcdStartDemands(member: StoppedMember): Promise<SpaceDemand[]> {
  const { walDirectory, snapDirectory } = member.paths;
  const wal = await measureWal(member);
  const convertingBytes = wal.pendingBytes + START_EXTRA_BYTES;
  const startBytes = Math.max(convertingBytes, SEGMENT_BYTES) + SEGMENT_BYTES + START_EXTRA_BYTES;
  return [
    { directory: walDirectory, convertingBytes, startBytes: startBytes - wal.segmentsBytes },
    replayDemand(snapDirectory, wal),
  ];
}

/**
 * For the recovery that a conversion begins with. It leaves the WAL larger, and the old engine must
 * be able to start after a refusal.
 */
export async function recoveryDemand(member: StoppedMember): Promise<SpaceDemand> {
  const wal = await measureWal(member);
  const startBytes = Math.max(0, recoveryGrowth(wal)) + wal.copyBytes - wal.preparedBytes;
  return { directory: member.paths.walDirectory, startBytes };
}

/** The old store is removed before the start, which can use its space. */
export async function removalCredit(fs: FileSystem, store: string): Promise<SpaceDemand> {
  return { directory: store, startBytes: -(await freedBy(fs, store, await fs.list(store))) };
}

interface WalSizes {
  /** Where the last segment's records end. */
  readonly endBytes: number;
  /** A sparse copy of the last segment. */
  readonly copyBytes: number;
  readonly isTorn: boolean;
  /** The entries that the store lacks, including overwritten ones. */
  readonly pendingBytes: number;
  /** What removing the last segment frees. */
  readonly lastBytes: number;
  /** What removing all segments frees. */
  readonly segmentsBytes: number;
  /** What removing the preallocated segments of a killed process frees. */
  readonly preparedBytes: number;
}

async function measureWal({ fs, paths, applied }: StoppedMember): Promise<WalSizes> {
  const directory = paths.walDirectory;
  const all = await listSegments(fs, directory);
  const first = all.findLastIndex(({ index }) => index <= applied);
  let pendingBytes = 0;
  const onRecord = ({ type, data }: WalRecord): void => {
    if (type !== RecordType.Entry || decodeEntry(new WireReader(data)).index <= applied) return;
    pendingBytes += data.length;
  };
  const segments = all.slice(Math.max(0, first));
  const end = await scanSegments({ fs, directory, segments, onRecord, reusesMemory: true });
  const names = all.map(({ name }) => name);
  const isTorn = end.torn !== undefined;
  // A torn write may reach anywhere in the file.
  const last = isTorn ? await fs.stat(join(directory, names.at(-1)!)) : undefined;
  const writtenBytes = Math.min(
    last?.freeableBytes || Infinity,
    last?.sizeBytes ?? end.offsetBytes,
  );
  return {
    endBytes: end.offsetBytes,
    copyBytes: Math.ceil(writtenBytes / READ_CHUNK_BYTES) * READ_CHUNK_BYTES,
    isTorn,
    pendingBytes,
    lastBytes: await freedBy(fs, directory, names.slice(-1)),
    segmentsBytes: await freedBy(fs, directory, names),
    preparedBytes: await freedBy(fs, directory, ["0.tmp", "1.tmp"]),
  };
}

/** The copy replaces the last segment and gets zeros after its end. A torn one is also kept. */
function recoveryGrowth({ endBytes, copyBytes, isTorn, lastBytes }: WalSizes): number {
  return endBytes + ZERO_AT_START_BYTES + (isTorn ? copyBytes : 0) - lastBytes;
}

function replayDemand(directory: string, { pendingBytes }: WalSizes): SpaceDemand {
  return { directory, startBytes: REPLAY_FACTOR * pendingBytes + START_EXTRA_BYTES };
}

async function freedBy(
  fs: FileSystem,
  directory: string,
  names: readonly string[],
): Promise<number> {
  let bytes = 0;
  for (const path of names.map((name) => join(directory, name))) {
    if (!(await fs.isElsewhere?.(path))) bytes += (await fs.stat(path))?.freeableBytes ?? 0;
  }
  return bytes;
}
