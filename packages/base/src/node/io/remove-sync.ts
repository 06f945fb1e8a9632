import { lstatSync, type RmOptions, readdirSync, rmdirSync, rmSync, unlinkSync } from "node:fs";
import { sep } from "node:path";
import { systemCode } from "../../system-code.ts";

/**
 * The synchronous twin of `rm` in `node:fs/promises`, whose errors have the system's code. Node's
 * own `rmSync` knows only four codes, and reports EROFS, EIO or EBUSY as an unknown error.
 */
export function removeSync(path: string | Buffer, { recursive, force }: RmOptions): void {
  try {
    if (!lstatSync(path).isDirectory()) unlinkSync(path);
    // This call only throws Node's error for a directory.
    else if (!recursive) rmSync(path);
    else {
      for (const name of readdirSync(path, "buffer")) {
        const child = Buffer.concat([Buffer.from(path), Buffer.from(sep), name]);
        removeSync(child, { recursive, force: true });
      }
      rmdirSync(path);
    }
  } catch (error) {
    if (!force || systemCode(error) !== "ENOENT") throw error;
  }
}
