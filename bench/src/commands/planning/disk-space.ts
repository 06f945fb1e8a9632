import { freeBytesAt } from "@kvorum/base/node";
import { BenchError } from "../../bench-error.ts";
import { formatBytes } from "../../report/format.ts";
import type { OpenEnded } from "../command-line/flag-values.ts";

/** What a run's puts add to WAL and engine at most. Source: 150 MB/s on two cores, doubled. */
const WRITE_BYTES_PER_SECOND_MAX = 300e6;
const PUTS_PER_SECOND_MAX = 200_000;
/** Two WAL segments, which are allocated in advance. */
const WAL_BYTES = 128e6;

/** An estimate of a member's data directory: twice the store and the puts of a run. */
export function memberBytesOf(load: OpenEnded, storeBytes: number): number {
  const putBytes = load.keyBytes + load.valueBytes;
  const perSecond = Math.min(WRITE_BYTES_PER_SECOND_MAX, PUTS_PER_SECOND_MAX * putBytes);
  const written = perSecond * (load.warmupSeconds + load.seconds);
  return 2 * (storeBytes + written) + WAL_BYTES;
}

/** @throws BenchError "USAGE" if `directory` has less than `neededBytes` free */
export async function checkDisk(directory: string, neededBytes: number): Promise<void> {
  const freeBytes = await freeBytesAt(directory);
  if (freeBytes === undefined || freeBytes >= neededBytes) return;
  throw new BenchError(
    "USAGE",
    `${directory} has ${formatBytes(freeBytes)} free, and this run needs about ` +
      `${formatBytes(neededBytes)}: free some space, or name another disk with --scratch-dir DIR`,
  );
}
