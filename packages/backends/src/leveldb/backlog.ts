import type { Clock } from "@kvorum/base";
import {
  LEVELDB_PACE_FREE_BYTES,
  LEVELDB_PACE_LOOK_MS,
  LEVELDB_PACE_MS_OF_BYTE,
  LEVELDB_PACE_MS_OF_BYTE_MAX,
  LEVELDB_PACE_PAUSE_MS_MAX,
} from "../limits.js";
import { Levels } from "./levels.js";
import type { LiveFiles } from "./version-edit.js";

/** Source: LevelDB's kL0_CompactionTrigger. */
const LEVEL_0_TABLES = 4;
/** Each further level may have ten times as much. Source: MaxBytesForLevel in its version_set.cc. */
const LEVEL_1_BYTES = 10 << 20;
/** Level 0 has so many times its tables when commits stop. Source: kL0_StopWritesTrigger. */
const STOP_SCORE = 3;

/**
 * Whether the upper levels have twice what makes LevelDB compact them. With 12 tables in level 0
 * commits wait, and if level 1 is even further behind it is compacted first.
 */
export function hasBacklog({ tables }: LiveFiles): boolean {
  let unsorted = 0;
  let bytes = 0;
  for (const { level, sizeBytes } of tables.values()) {
    if (level === 0) unsorted++;
    if (level === 1) bytes += sizeBytes;
  }
  return unsorted >= 2 * LEVEL_0_TABLES || bytes >= 2 * LEVEL_1_BYTES;
}

/**
 * Slows commits down before LevelDB would stop them for long.
 *
 * LevelDB compacts the level that is furthest above its size, table by table in the order of their
 * keys. Deletions of old revisions make tiny tables that lie over all of the next level, and the new
 * records stand behind them. So a level shrinks only after all of the next one was written anew:
 *
 *     level 2   .       .       .       .       ####     . deletions
 *     level 3   ################################         # records
 *
 * Once it has three times its size it goes before a full level 0, and no commit is made until then.
 * The room that is left up to there is therefore spread over the time that this work takes.
 */
export class CommitPace {
  readonly #clock: Clock;
  #msOfByte = 0;
  #lookedMs = Number.NEGATIVE_INFINITY;
  #nextMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Counts a commit, and says for how many milliseconds it has to wait. */
  admit(bytes: number, { tables }: LiveFiles): number {
    const nowMs = this.#clock.nowMs();
    if (nowMs - this.#lookedMs >= LEVELDB_PACE_LOOK_MS) {
      this.#lookedMs = nowMs;
      this.#msOfByte = msOfByte(new Levels(tables.values()));
    }
    const startMs = Math.max(nowMs, this.#nextMs);
    this.#nextMs = startMs + Math.min(LEVELDB_PACE_PAUSE_MS_MAX, bytes * this.#msOfByte);
    return startMs - nowMs;
  }
}

/** 0 while every level is within its size, counted with all that is on its way there. */
function msOfByte(levels: Levels): number {
  let slowest = 0;
  let bytes = levels.bytesOf(0) + levels.bytesOf(1);
  for (let level = 2; level + 1 < levels.count; level++) {
    bytes += levels.bytesOf(level);
    const sizeBytes = LEVEL_1_BYTES * 10 ** (level - 1);
    if (bytes <= sizeBytes) continue;
    const workMs = (levels.bytesUnder(level) - LEVELDB_PACE_FREE_BYTES) * LEVELDB_PACE_MS_OF_BYTE;
    const wholeRoom = (STOP_SCORE - 1) * sizeBytes;
    const room = Math.max(1, STOP_SCORE * sizeBytes - bytes);
    slowest = Math.max(slowest, workMs / room - workMs / wholeRoom);
  }
  return Math.min(LEVELDB_PACE_MS_OF_BYTE_MAX, slowest);
}
