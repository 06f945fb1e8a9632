import { systemCode } from "@kvorum/base";
import { PREALLOCATION_HEADROOM } from "../limits.ts";
import type { WalOptions } from "./open-log.ts";

/**
 * Whether the WAL may take `bytes` of the disk before it needs them. That is optional, so it must
 * leave the engine enough. Trying is no way to find out: an `fallocate` that fails holds all free
 * space until the file is truncated, and a commit in that moment fails.
 * @returns false also if the free space is unknown
 */
export async function mayPreallocate(
  { fs, directory, isEngineVolatile }: WalOptions,
  bytes: number,
): Promise<boolean> {
  const { fixedBytes, factor } = PREALLOCATION_HEADROOM;
  try {
    const freeBytes = (await fs.freeBytes?.(directory)) ?? 0;
    return freeBytes - bytes >= fixedBytes + (isEngineVolatile ? 0 : factor * bytes);
  } catch (error) {
    // If the disk is failing, the next write reports it.
    if (systemCode(error) === undefined) throw error;
    return false;
  }
}
