import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const scratch: string[] = [];

/** A directory that goes when the test file is done. */
export function scratchDirectory(name: string): string {
  const directory = mkdtempSync(join(tmpdir(), `kvorum-${name}-`));
  scratch.push(directory);
  return directory;
}

export function removeScratch(): void {
  for (const directory of scratch.splice(0)) rmSync(directory, { recursive: true, force: true });
}
