import { execFileSync } from "node:child_process";
import { mkdirSync, rmSync } from "node:fs";

/**
 * Replaces `to` by a copy of `from`. Unlike Node, cp keeps the holes of a WAL's segment, which are
 * most of its 64 MB.
 */
export function copyDirectory(from: string, to: string): void {
  rmSync(to, { recursive: true, force: true });
  mkdirSync(to, { recursive: true });
  execFileSync("cp", ["-a", `${from}/.`, to]);
}
