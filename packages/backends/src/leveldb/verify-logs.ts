import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { filesOf } from "../common/directory.js";
import { missingFile } from "../common/missing-file.js";
import { isZero, logRecords } from "./log-format.js";
import { checkLogTail, damagedLog } from "./log-tail.js";
import { fileNumber } from "./manifest.js";
import type { LiveFiles } from "./version-edit.js";

/**
 * LevelDB replays its logs at open and silently skips what is damaged or missing, so commits that
 * were acknowledged would be gone without a word. This looks first. LevelDB then drops a last commit
 * that is not whole, as a whole, and keeps those before it.
 * @throws BackendError "CORRUPT"
 */
export async function verifyLogs(directory: string, live: LiveFiles): Promise<void> {
  const files = await filesOf(directory, [".log"]);
  const first = join(directory, `${String(live.firstLog).padStart(6, "0")}.log`);
  let isLast = true;
  for (const file of files.sort((a, b) => fileNumber(b) - fileNumber(a))) {
    const number = fileNumber(file);
    if (number < live.firstLog && number !== live.previousLog) continue;
    const log = await readFile(file);
    // The log of a start that was cut short is empty, and the last commit stands in the one before.
    if (log.length === 0) continue;
    if (live.firstLog > 0 && !files.includes(first)) throw missingFile(first);
    const recordsEnd = endOfRecords(log);
    if (isLast) checkLogTail(file, log, recordsEnd);
    else if (!isZero(log, recordsEnd, log.length)) throw damagedLog(file, recordsEnd);
    isLast = false;
  }
}

function endOfRecords(log: Buffer): number {
  const records = logRecords(log);
  let next = records.next();
  while (!next.done) next = records.next();
  return next.value;
}
