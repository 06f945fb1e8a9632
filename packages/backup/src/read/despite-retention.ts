import type { Archive } from "../archive.js";
import { asBackupError, BackupError } from "../backup-error.js";
import { backupLimits } from "../limits.js";

/**
 * Runs `read` again if it has met a problem while retention was at work, since an object that
 * expired meanwhile looks like a lost one. Retention moves a marker before it removes anything.
 * @param isFinal whether a result stands whatever retention did; `discard` frees any other
 */
export async function despiteRetention<Result>(
  archive: Archive,
  read: () => Promise<Result>,
  results: { isFinal(result: Result): boolean; discard?(result: Result): Promise<void> },
): Promise<Result> {
  for (let attempt = 0; attempt < backupLimits.readAttemptsMax; attempt++) {
    const before = await archive.windows();
    const isUnchanged = async () => {
      const after = await archive.windows();
      return [...before].every(([name, from]) => after.has(name) && after.get(name) === from);
    };
    const result = await read().catch(asBackupError);
    if (result instanceof BackupError) {
      if (await isUnchanged()) throw result;
      continue;
    }
    let stands = false;
    try {
      stands = results.isFinal(result) || (await isUnchanged());
      if (stands) return result;
    } finally {
      if (!stands) await results.discard?.(result);
    }
  }
  throw outrun(archive);
}

export function outrun(archive: Archive): BackupError {
  const message =
    `${archive.url} expires faster than it can be read: ` +
    "raise --backup-retention, or read a copy of the archive";
  return new BackupError("UNRESTORABLE", message);
}
