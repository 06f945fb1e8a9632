import { readFileSync } from "node:fs";

/** The text of a file under /proc or /sys; "" if it can't be read. */
export function readProc(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    // Other systems lack these files, and a process may have ended. The figure is then unknown.
    return "";
  }
}
