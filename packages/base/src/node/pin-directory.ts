import { closeSync, constants, fstatSync, openSync, statSync } from "node:fs";
import type { PinnedDirectory } from "../fs/held-directories.ts";
import { systemCode } from "../system-code.ts";
import { type Identity, identityAt } from "./io/blocking-calls.ts";

/**
 * Keeps a directory open. That keeps its inode number from being reused, and from changing, as it
 * may on an overlay or FUSE file system.
 * @throws Node's error
 */
export function pinDirectory(path: string): PinnedDirectory {
  const descriptor = openSync(path, constants.O_RDONLY | constants.O_DIRECTORY);
  /** Undefined if that is unknown, as after an IO error. */
  const isAt = (candidate: string): boolean | undefined => {
    try {
      return isSame(statSync(candidate, { bigint: true }), fstatSync(descriptor, { bigint: true }));
    } catch (error) {
      return isAbsence(error) ? false : undefined;
    }
  };
  const own = fstatSync(descriptor, { bigint: true });
  const lasting = `/proc/self/fd/${descriptor}`;
  return {
    isAtItsPath: () => isAt(path) ?? true,
    seemsAtItsPath: () =>
      identityAt(path).then(
        (found) => isSame(found, own),
        (error: unknown) => !isAbsence(error),
      ),
    lastingPath: isAt(`${lasting}/.`) ? lasting : undefined,
    close: () => closeSync(descriptor),
  };
}

function isAbsence(error: unknown): boolean {
  return ["ENOENT", "ENOTDIR"].includes(systemCode(error) ?? "");
}

function isSame(left: Identity, right: Identity): boolean {
  return left.dev === right.dev && left.ino === right.ino;
}
