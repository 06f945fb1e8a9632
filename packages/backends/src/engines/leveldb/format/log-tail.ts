import { REPAIR_MEMBER } from "@kvorum/base";
import { BackendError } from "../../../port/port.ts";
import {
  BLOCK_BYTES,
  endOfBlock,
  endOfFragment,
  FRAGMENT,
  HEADER_BYTES,
  isWhole,
  isZero,
} from "./log-format.ts";

const SECTOR_BYTES = 512;

/**
 * Checks that at most one record follows a log's intact records, and that it looks like a write
 * torn by a power loss. LevelDB syncs each record before it writes the next, so only the last can
 * be unacknowledged. Any subset of its pages may have reached the disk:
 *
 *     intact records | fragments, some of them with a sector of zeros, or cut short | end, or zeros
 *
 * If another record begins after it, the broken record had been synced and was corrupted later.
 *
 * Source: etcd's WAL has the same zero-sector rule.
 * @param file the path to name in errors
 * @param recordsEnd where the intact records end
 * @throws BackendError "CORRUPT"
 */
export function checkLogTail(file: string, log: Buffer, recordsEnd: number): void {
  // If a block has no space left for a header, LevelDB pads it and continues in the next one.
  const left = BLOCK_BYTES - (recordsEnd % BLOCK_BYTES);
  const first = left < HEADER_BYTES ? recordsEnd + left : recordsEnd;
  let at = recordsEnd;
  while (at < log.length && !isZero(log, at, log.length)) {
    const blockEnd = endOfBlock(log, at);
    const next = at + HEADER_BYTES > blockEnd ? blockEnd : endOfFragment(log, at);
    if (next <= blockEnd && (next - at < HEADER_BYTES || isWhole(log, at, next))) {
      if (at !== first && isStart(log, at, next)) throw corruptLog(file, recordsEnd);
      at = next;
      continue;
    }
    // If the checksum matches all remaining bytes, nothing was cut off: the length is corrupt.
    const isCutShort = next > log.length && !isWhole(log, at, log.length);
    if (!isCutShort && !hasZeroSector(log, at, Math.min(next, blockEnd), recordsEnd)) {
      throw corruptLog(file, at);
    }
    // A record has only one fragment per block, so another fragment here belongs to a later record.
    for (let start = at + 1; start + HEADER_BYTES <= blockEnd; start++) {
      const end = endOfFragment(log, start);
      if (end <= blockEnd && isStart(log, start, end) && isWhole(log, start, end)) {
        throw corruptLog(file, at);
      }
    }
    at = blockEnd;
  }
}

export function corruptLog(file: string, at: number): BackendError {
  return new BackendError("CORRUPT", `${file}: the log is corrupt at byte ${at}`, {
    remedy: REPAIR_MEMBER,
  });
}

function isStart(log: Buffer, at: number, next: number): boolean {
  if (next - at < HEADER_BYTES) return false;
  const type = log[at + 6];
  return type === FRAGMENT.full || type === FRAGMENT.first;
}

/** Whether a sector that overlaps [from, to) holds only zeros after the intact records. */
function hasZeroSector(log: Buffer, from: number, to: number, recordsEnd: number): boolean {
  for (let sector = from - (from % SECTOR_BYTES); sector < to; sector += SECTOR_BYTES) {
    const end = Math.min(sector + SECTOR_BYTES, log.length);
    if (isZero(log, Math.max(sector, recordsEnd), end)) return true;
  }
  return false;
}
