import { totalmem } from "node:os";
import { freeBytesAt } from "@kvorum/base/node";
import type { Setting } from "../../compare/settings.ts";
import { formatBytes } from "../../report/format.ts";
import type { OpenEnded } from "../command-line/flag-values.ts";
import { warn } from "../command-line/warn.ts";
import { memberBytesOf } from "./disk-space.ts";

/** A member's memory beside the page cache. Source: docs/choosing-an-engine.md. */
const MEMORY = { bytes: 500 * 2 ** 20, bytesPerKey: 160 };

interface Footprint {
  /** Where the servers keep their data. */
  readonly directory: string;
  readonly servers: number;
  readonly load: OpenEnded;
  /** Keys and values of one store. */
  readonly storeBytes: number;
}

/**
 * Lets servers take turns in slices where that is fair. Otherwise they run one at a time: a cluster
 * would hold an election after each pause, and stores that don't fit into the page cache together
 * would evict one another.
 */
export async function interleaved(
  settings: readonly Setting[],
  all: Footprint,
): Promise<Setting[]> {
  const { directory, servers, load, storeBytes } = all;
  const diskBytes = servers * memberBytesOf(load, storeBytes);
  const memoryBytes =
    servers * (MEMORY.bytes + MEMORY.bytesPerKey * load.keyCount + 2 * storeBytes);
  const freeBytes = (await freeBytesAt(directory)) ?? Number.POSITIVE_INFINITY;
  const limitBytes = Math.min(totalmem(), process.constrainedMemory() || Number.POSITIVE_INFINITY);
  const fits = storeBytes + diskBytes <= freeBytes && memoryBytes <= limitBytes;
  if (!fits && servers > 1 && settings.some(({ members }) => members === 1)) {
    warn(
      `${servers} servers need about ${formatBytes(diskBytes)} of disk and ` +
        `${formatBytes(memoryBytes)} of memory together, so they run one at a time, which is noisier`,
    );
  }
  return settings.map((setting) => ({
    ...setting,
    interleaving: fits && setting.members === 1 ? "slices" : "servers",
  }));
}
