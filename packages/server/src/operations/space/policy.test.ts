// What the capacity policy makes of each state of a member. The verdicts are in
// testdata/verdicts.txt; `vitest --update` rewrites that file.
import { expect, test } from "vitest";
import {
  actionsFor,
  type DiskMeasurements,
  divideDisk,
  hasDiskFor,
  isMakingSpace,
  type Measurements,
  type StoreOnDisk,
} from "./policy.ts";

const MB = 1_000_000;

/** A store whose capacity is 100 MB. */
function store(sizeMb: number, unusedMb = 0, tombstoneMb = 0): Measurements["store"] {
  const bytes = {
    sizeBytes: sizeMb * MB,
    unusedBytes: unusedMb * MB,
    tombstoneBytes: tombstoneMb * MB,
  };
  return { ...bytes, quotaBytes: 100 * MB, isClean: unusedMb === 0 };
}

const SOUND: Measurements = {
  store: store(10),
  quotaBytes: 100 * MB,
  storeBytesMax: Infinity,
  refusedBytes: 0,
  hasOwnAlarm: false,
  isDiskLow: false,
  spareDiskBytes: Infinity,
  othersHaveQuorum: false,
  defragmentation: "none",
  isCompacting: false,
  compactsForSpace: false,
  isReady: true,
};
const ALARM = { hasOwnAlarm: true };
const BY_DISK = { quotaBytes: Infinity, storeBytesMax: 100 * MB };
const low = (spareMb: number) => ({ isDiskLow: true, spareDiskBytes: spareMb * MB });

const MEMBERS: Record<string, Partial<Measurements>> = {
  "10 % full": {},
  "10 % full, in the mode space": { compactsForSpace: true },
  "66 % full, 60 % unused": { store: store(66, 60) },
  "70 % full, 24 % unused": { store: store(70, 24) },
  "70 % full, 25 % unused": { store: store(70, 25) },
  "96 % full, 1 % unused": { store: store(96, 1) },
  "96 % full, 2 % unused": { store: store(96, 2) },
  "96 % full, during a compaction": { store: store(96), isCompacting: true },
  "90 % full, 30 % unused, during its own defragmentation": {
    store: store(90, 30),
    defragmentation: "automatic",
  },
  "90 % full, 30 % unused, during a requested defragmentation": {
    store: store(90, 30),
    defragmentation: "requested",
  },
  "90 % full, 30 % unused, after a failed defragmentation": {
    store: store(90, 30),
    defragmentation: "paused",
  },
  "90 % of the disk's capacity, 17 % unused": { ...BY_DISK, store: store(90, 17) },
  "90 % of the disk's capacity, 18 % unused": { ...BY_DISK, store: store(90, 18) },
  "90 % of the disk's capacity, 17 % unused, with an alarm": {
    ...BY_DISK,
    ...ALARM,
    ...low(0),
    store: store(90, 17),
  },
  "an alarm, 96 % full": { ...ALARM, store: store(96) },
  "an alarm, 95 % full": { ...ALARM, store: store(95) },
  "an alarm, 99 % full, 40 % tombstones": { ...ALARM, store: store(99, 0, 40) },
  "an alarm for a write of 20 %, 77 % full": { ...ALARM, refusedBytes: 20 * MB, store: store(77) },
  "an alarm for a write of 20 %, 76 % full": { ...ALARM, refusedBytes: 20 * MB, store: store(76) },
  "an alarm for a write of 90 %, 71 % full": { ...ALARM, refusedBytes: 90 * MB, store: store(71) },
  "an alarm, 0.5 MB of spare disk": { ...ALARM, ...low(0.5) },
  "an alarm, 2 MB of spare disk": { ...ALARM, ...low(2) },
  "an alarm, no spare disk, and the others have a quorum": {
    ...ALARM,
    ...low(0),
    othersHaveQuorum: true,
  },
  "an alarm, 10 % full, during the start": { ...ALARM, isReady: false },
  "96 % full, 30 % unused, a low disk, during the start": {
    ...low(2),
    store: store(96, 30),
    isReady: false,
  },
};

/** The WAL and the store share a disk. */
function disk(
  freeMb: number,
  segmentsMb: readonly number[],
  onDisk?: StoreOnDisk,
): DiskMeasurements {
  const free = { walFreeBytes: freeMb * MB, storeFreeBytes: onDisk ? freeMb * MB : Infinity };
  return {
    ...free,
    quotaBytes: 2_000 * MB,
    segmentSizes: segmentsMb.map((mb) => mb * MB),
    store: onDisk,
  };
}

function files(sizeMb: number, usedMb = sizeMb): StoreOnDisk {
  return {
    sizeBytes: sizeMb * MB,
    usedBytes: usedMb * MB,
    deletionBytes: 0,
    isDefragmenting: false,
  };
}

const DISKS: Record<string, DiskMeasurements> = {
  "unknown free space": disk(Infinity, [64], files(10)),
  "100 GB free, a WAL as large as the quota": disk(100_000, Array(31).fill(64), files(10)),
  "1 GB free, a store of 500 MB": disk(1_000, [32], files(500)),
  "1 GB free, a store of 500 MB that is half unused": disk(1_000, [32], files(500, 250)),
  "1 GB free, a store of 500 MB that is being defragmented": disk(1_000, [32], {
    ...files(500),
    isDefragmenting: true,
  }),
  "70 MB free, a store of 5 MB": disk(70, [2, 2], files(5)),
  "70 MB free, a store of 5 MB of long keys": disk(70, [2, 2], {
    ...files(5),
    deletionBytes: 5 * MB,
  }),
  "50 MB free, a WAL of 20 MB": disk(50, Array(10).fill(2), files(5)),
  "no free space": disk(0, [2], files(70)),
  "70 MB free, a store in memory": disk(70, [2, 2]),
  "70 MB free for the WAL, 100 GB for the store": {
    ...disk(100_000, [2, 2], files(5)),
    walFreeBytes: 70 * MB,
  },
};

function memberVerdict(changed: Partial<Measurements>): string {
  const measured = { ...SOUND, ...changed };
  const verdict = {
    ...actionsFor(measured),
    "(is making space)": isMakingSpace(measured),
    "(has no disk for 1 MB)": !hasDiskFor(MB, measured),
  };
  return (
    Object.entries(verdict)
      .flatMap(([name, isTrue]) => (isTrue ? name : []))
      .join(" ") || "nothing"
  );
}

function diskVerdict(measured: DiskMeasurements): string {
  const { wal, storeBytesMax, spareBytes, unappliedBytesMax } = divideDisk(measured);
  const mb = (bytes: number) => `${(bytes / MB).toFixed(1)} MB`;
  const capacity = storeBytesMax === undefined ? "unchanged" : mb(storeBytesMax);
  const segments = `keeps ${wal.keptSegments ?? "all"} segments, cut at ${mb(wal.segmentBytes)}`;
  return `capacity ${capacity}; spare ${mb(spareBytes)}; unapplied ${mb(unappliedBytesMax)}; ${segments}`;
}

test("each state of a member and of its disk has its verdict", async () => {
  const rows = [
    ...Object.entries(MEMBERS).map(([name, changed]) => `# ${name}\n${memberVerdict(changed)}\n`),
    ...Object.entries(DISKS).map(([name, measured]) => `# ${name}\n${diskVerdict(measured)}\n`),
  ];
  await expect(rows.join("\n")).toMatchFileSnapshot("testdata/verdicts.txt");
});
