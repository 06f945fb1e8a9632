// Adds up what a conversion and the start after it need on each disk.
import { type FileSystem, humanBytes } from "@kvorum/base";
import { StorageError } from "../../data-dir/storage-error.ts";

/** How much more space something takes than now. It is negative if files are removed. */
export interface SpaceDemand {
  readonly directory: string;
  /** At its peak before the switch; 0 if absent. */
  readonly convertingBytes?: number;
  /** At its peak between the switch and serving. */
  readonly startBytes: number;
}

export interface DiskSpace {
  /** A directory on the disk. */
  readonly directory: string;
  /** Free space that the conversion and the member's next start need. */
  readonly neededBytes: number;
  /** Undefined if the file system does not tell. */
  readonly freeBytes: number | undefined;
}

/** @returns one entry for each disk, in the order of the demands */
export async function spaceByDisk(
  fs: FileSystem,
  demands: readonly SpaceDemand[],
): Promise<DiskSpace[]> {
  const located = await Promise.all(
    demands.map(async (demand) => ({
      ...demand,
      device: (await fs.stat(demand.directory))?.device,
      freeBytes: await fs.freeBytes?.(demand.directory),
    })),
  );
  // Subvolumes of btrfs and datasets of ZFS have their own device numbers, but share free space.
  const firstOnDisk = (demand: (typeof located)[number]) =>
    located.find(
      (other) => other.device === demand.device || other.freeBytes === demand.freeBytes,
    )!;
  return [...new Set(located.map(firstOnDisk))].map((first) => {
    const sum = (phase: "convertingBytes" | "startBytes"): number =>
      located.reduce(
        (sum, each) => sum + (firstOnDisk(each) === first ? (each[phase] ?? 0) : 0),
        0,
      );
    const neededBytes = Math.max(sum("convertingBytes"), sum("startBytes"));
    return { directory: first.directory, neededBytes, freeBytes: first.freeBytes };
  });
}

export function isShort({ neededBytes, freeBytes }: DiskSpace): boolean {
  return freeBytes !== undefined && freeBytes < neededBytes;
}

/** @throws StorageError "NO_SPACE" for the first disk that has too little */
export function refuseShortStart(disks: readonly DiskSpace[]): void {
  const disk = disks.find(isShort);
  if (disk === undefined) return;
  const message =
    `the member's next start needs about ${humanBytes(disk.neededBytes)} in ${disk.directory}, ` +
    `but ${shortageOf(disk)}`;
  throw new StorageError("NO_SPACE", message, { path: disk.directory });
}

/** The error for the disk of the new store. */
export function tooLittleDisk(disk: DiskSpace, cause?: unknown): StorageError {
  const message =
    `the new store needs about ${humanBytes(disk.neededBytes)} beside the old one in ` +
    `${disk.directory}, including the member's next start, but ${shortageOf(disk)}`;
  return new StorageError("NO_SPACE", message, { path: disk.directory, cause });
}

function shortageOf(disk: DiskSpace): string {
  const found = isShort(disk)
    ? `only ${humanBytes(disk.freeBytes!)} are free`
    : "the disk ran full";
  return `${found}. Free some space there, or enlarge the volume`;
}
