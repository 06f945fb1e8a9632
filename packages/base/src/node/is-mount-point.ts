import { readFile, realpath } from "node:fs/promises";

/**
 * Whether Linux lists a mount at this directory. A bind mount may have its parent's device.
 * Source: proc_pid_mountinfo(5); the fifth field has blanks and backslashes in octal.
 * @throws ENOENT
 */
export async function isMountPoint(directory: string): Promise<boolean> {
  // Other systems, and sandboxes, have no such list.
  const mounts = await readFile("/proc/self/mountinfo", "utf8").catch(() => "");
  const octal = (letter: string) => `\\${letter.charCodeAt(0).toString(8).padStart(3, "0")}`;
  const field = (await realpath(directory)).replace(/[ \t\n\\]/g, octal);
  return mounts.split("\n").some((line) => line.split(" ")[4] === field);
}
