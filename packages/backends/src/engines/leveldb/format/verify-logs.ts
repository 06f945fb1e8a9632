import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { REPAIR_MEMBER } from "@kvorum/base";
import { BackendError } from "../../../port/port.ts";
import { missingFile } from "../../../shared/errors/missing-file.ts";
import { filesOf } from "../../../shared/os/directory.ts";
import { isZero, logRecords } from "./log-format.ts";
import { checkLogTail, corruptLog } from "./log-tail.ts";
import { fileNumber } from "./manifest.ts";
import type { LiveFiles } from "./version-edit.ts";

/**
 * Checks the logs before LevelDB opens the store. Its replay silently skips what is corrupt or
 * missing, so acknowledged commits would vanish. LevelDB then drops an incomplete last commit
 * entirely and keeps those before it. The loss of the newest log can't be detected.
 * @returns the complete commits of each log, the oldest first
 * @throws BackendError "CORRUPT"
 */
export async function verifyLogs(directory: string, live: LiveFiles): Promise<ReadLog[]> {
  const files = await filesOf(directory, [".log"]);
  const first = join(directory, `${String(live.firstLog).padStart(6, "0")}.log`);
  const logs: ReadLog[] = [];
  for (const file of files.sort((a, b) => fileNumber(b) - fileNumber(a))) {
    const number = fileNumber(file);
    if (number < live.firstLog && number !== live.previousLog) continue;
    const log = await readFile(file);
    // An interrupted start leaves an empty log; the last commit is in the previous one.
    if (log.length === 0) continue;
    if (live.firstLog > 0 && !files.includes(first)) throw missingFile(first);
    const read = readLog(file, log);
    if (logs.length === 0) checkLogTail(file, log, read.recordsEnd);
    else if (!isZero(log, read.recordsEnd, log.length)) throw corruptLog(file, read.recordsEnd);
    logs.unshift(read);
  }
  refuseGap(logs, live.lastSequence);
  return logs;
}

export interface ReadLog {
  readonly file: string;
  /** The log's bytes up to the end of its last complete record. */
  readonly bytes: Buffer;
  readonly recordsEnd: number;
  /** The sequence numbers of the log's first and last change; 0 if it has none. */
  readonly firstSequence: number;
  readonly lastSequence: number;
}

/** Parses a log. Each commit begins with its first sequence number (8 bytes) and its count (4). */
export function readLog(file: string, log: Buffer): ReadLog {
  const records = logRecords(log);
  let [firstSequence, lastSequence] = [0, 0];
  let next = records.next();
  for (; !next.done; next = records.next()) {
    const sequence = Number(next.value.readBigUInt64LE(0));
    firstSequence ||= sequence;
    lastSequence = sequence + next.value.readUInt32LE(8) - 1;
  }
  const bytes = log.subarray(0, next.value);
  return { file, bytes, recordsEnd: next.value, firstSequence, lastSequence };
}

/**
 * Refuses an outdated manifest, as from a backup copied over the store. It lacks the later tables,
 * so LevelDB would remove them, and the newest log would make the result look intact.
 * @param logs the oldest first
 */
function refuseGap(logs: readonly ReadLog[], inTables: number): void {
  let known = inTables;
  for (const { file, firstSequence, lastSequence } of logs) {
    if (firstSequence > known + 1) {
      throw new BackendError(
        "CORRUPT",
        `${file} does not continue where the store's other files end: a log is lost, or two copies ` +
          "are mixed",
        { remedy: `copy one of them into an empty directory; otherwise ${REPAIR_MEMBER}` },
      );
    }
    known = Math.max(known, lastSequence);
  }
}
