import { existsSync, mkdirSync } from "node:fs";
import { dirname, resolve } from "node:path";

/**
 * Creates a directory and its missing parents. Avoids Node's `recursive`, which loops forever if
 * mkdir fails with ENOENT although the parent exists, as it does below /proc.
 */
export function makeDirectorySync(path: string, mode: number): void {
  if (existsSync(path)) return;
  makeDirectorySync(dirname(resolve(path)), mode);
  try {
    mkdirSync(path, { mode });
  } catch (error) {
    // Another member may have created it meanwhile.
    if ((error as NodeJS.ErrnoException).code !== "EEXIST") throw error;
  }
}
