import type { Archive } from "../archive.ts";
import { asBackupError, BackupError } from "../backup-error.ts";
import { backupLimits } from "../limits.ts";

/**
 * Runs `read`, and repeats it if it met a problem while retention was removing objects. To a
 * reader, an object that has just expired looks like a lost one. Retention moves a marker before it
 * removes anything, so unchanged markers show that the problem is real.
 * @param results `isFinal` says whether a result is valid whatever retention did. `discard` frees a
 *   result that is not returned.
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

/** The error for a reader that retention has overtaken at each attempt. */
export function outrun(archive: Archive): BackupError {
  const message =
    `${archive.url} expires faster than it can be read: ` +
    "raise --backup-retention, or read a copy of the archive";
  return new BackupError("UNRESTORABLE", message);
}
