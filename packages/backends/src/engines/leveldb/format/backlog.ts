import type { Clock } from "@kvorum/base";
import {
  LEVELDB_PACE_FREE_BYTES,
  LEVELDB_PACE_MS_OF_BYTE,
  LEVELDB_PACE_MS_OF_BYTE_MAX,
  LEVELDB_PACE_PAUSE_MS_MAX,
  LEVELDB_PACE_POLL_MS,
} from "../limits.ts";
import { Levels } from "./levels.ts";
import type { LiveFiles } from "./version-edit.ts";

/** LevelDB compacts level 0 once it has this many tables. Source: kL0_CompactionTrigger. */
const LEVEL_0_TABLES = 4;
/**
 * The target size of level 1. Each further level may hold ten times as much as the one above it.
 * Source: MaxBytesForLevel in LevelDB's version_set.cc.
 */
const LEVEL_1_BYTES = 10 << 20;
/**
 * Commits stall when level 0 has this multiple of `LEVEL_0_TABLES`. Source: kL0_StopWritesTrigger.
 */
const STOP_SCORE = 3;

/**
 * The compactions that LevelDB has pending:
 *
 * - "short": level 0 or 1 is at twice its target size. With 12 tables in level 0 commits wait, and
 *   if level 1 is even further behind it is compacted first.
 * - "long": a lower level is above its target size, and much under it has to be rewritten.
 */
export type Backlog = "none" | "short" | "long";

export function backlogOf({ tables }: LiveFiles): Backlog {
  const levels = new Levels(tables.values());
  for (let level = 2; level + 1 < levels.count; level++) {
    if (levels.bytesOf(level) > sizeOf(level) && workMsOf(levels, level) > 0) return "long";
  }
  const unsorted = [...tables.values()].filter(({ level }) => level === 0).length;
  return unsorted >= 2 * LEVEL_0_TABLES || levels.bytesOf(1) >= 2 * sizeOf(1) ? "short" : "none";
}

/**
 * Throttles commits to avoid a long LevelDB write stall.
 *
 * LevelDB compacts the level that is furthest above its target size, table by table in key order.
 * Deletions of old revisions make tiny tables that overlap all of the next level, and the new
 * records sort after them. So a level shrinks only after all of the next one has been rewritten:
 *
 *     level 2   .       .       .       .       ####     . deletions
 *     level 3   ################################         # records
 *
 * At three times its target size a level takes priority over a full level 0, and commits stall
 * until it shrinks. So the headroom below that limit is spread over the time the rewrite takes.
 */
export class CommitThrottle {
  readonly #clock: Clock;
  #msOfByte = 0;
  #polledMs = Number.NEGATIVE_INFINITY;
  #nextMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Counts a commit of `bytes`, and returns how many milliseconds it has to wait. */
  admit(bytes: number, { tables }: LiveFiles): number {
    const nowMs = this.#clock.nowMs();
    if (nowMs - this.#polledMs >= LEVELDB_PACE_POLL_MS) {
      this.#polledMs = nowMs;
      this.#msOfByte = msOfByte(new Levels(tables.values()));
    }
    const startMs = Math.max(nowMs, this.#nextMs);
    this.#nextMs = startMs + Math.min(LEVELDB_PACE_PAUSE_MS_MAX, bytes * this.#msOfByte);
    return startMs - nowMs;
  }
}

/**
 * The delay per committed byte. It is 0 while every level is within its target size, even with the
 * data that the levels above will pass down to it.
 */
function msOfByte(levels: Levels): number {
  let slowest = 0;
  let bytes = levels.bytesOf(0) + levels.bytesOf(1);
  for (let level = 2; level + 1 < levels.count; level++) {
    bytes += levels.bytesOf(level);
    const sizeBytes = sizeOf(level);
    if (bytes <= sizeBytes) continue;
    const workMs = workMsOf(levels, level);
    const fullHeadroomBytes = (STOP_SCORE - 1) * sizeBytes;
    const headroomBytes = Math.max(1, STOP_SCORE * sizeBytes - bytes);
    slowest = Math.max(slowest, workMs / headroomBytes - workMs / fullHeadroomBytes);
  }
  return Math.min(LEVELDB_PACE_MS_OF_BYTE_MAX, slowest);
}

/** A level's target size in bytes. LevelDB compacts a level that is larger. */
function sizeOf(level: number): number {
  return LEVEL_1_BYTES * 10 ** (level - 1);
}

/** The time until a level shrinks, less the stall that commits can tolerate. */
function workMsOf(levels: Levels, level: number): number {
  return Math.max(0, levels.bytesUnder(level) - LEVELDB_PACE_FREE_BYTES) * LEVELDB_PACE_MS_OF_BYTE;
}
