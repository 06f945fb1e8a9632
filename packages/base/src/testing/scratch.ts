import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const directories: string[] = [];

/**
 * Creates an empty, private directory that lasts until the end of the test file. Tests and hooks
 * can therefore share it, and their own cleanup comes before its removal.
 */
export function scratchDirectory(name: string): string {
  const directory = mkdtempSync(join(tmpdir(), `kvorum-${name}-`));
  directories.push(directory);
  return directory;
}

/** The suite's setup calls this after each test file, once the file's processes have ended. */
export function removeScratch(): void {
  for (const directory of directories.splice(0)) {
    rmSync(directory, { recursive: true, force: true });
  }
}
