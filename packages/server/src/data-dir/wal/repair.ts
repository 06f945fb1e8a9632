import { type FileSystem, removeIfPresent } from "@kvorum/base";
import { fromSystemError } from "../storage-error.ts";
import { copySegment } from "./copy-segment.ts";
import type { TornTail } from "./scan.ts";

export interface Repair extends TornTail {
  /** The file as it was found, kept beside it. */
  readonly brokenPath: string;
}

/**
 * Cuts a torn tail off, after keeping a copy of the whole file. Nothing acknowledged is lost: an
 * append is acknowledged only when all of it is on the disk.
 */
export async function repairTornTail(fs: FileSystem, torn: TornTail): Promise<Repair> {
  const brokenPath = `${torn.path}.broken`;
  try {
    await removeIfPresent(fs, brokenPath);
    const file = await fs.open(torn.path, "read-write");
    try {
      await copySegment(fs, file, brokenPath);
      await file.truncate(torn.offsetBytes);
      await file.sync();
    } finally {
      await file.close();
    }
  } catch (cause) {
    throw fromSystemError(cause, "repair", torn.path);
  }
  return { ...torn, brokenPath };
}
