import { subscribe } from "node:diagnostics_channel";
import { realpathSync } from "node:fs";
import { isAbsolute } from "node:path";
import { BEFORE_THREAD } from "@kvorum/base/node";

/**
 * Changes to the root once the working directory is removed, as that of an old release may be: Node
 * starts no thread without one, so snapshots, hashes and logins would fail.
 * @param places of the member's data; while one is relative the directory is kept, as `../data` may
 *   still lead there
 */
export function leaveRemovedDirectory(places: readonly (string | undefined)[]): void {
  if (places.some((place) => place !== undefined && !isAbsolute(place))) return;
  const look = () => {
    try {
      realpathSync.native(".");
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") process.chdir("/");
    }
  };
  look();
  subscribe(BEFORE_THREAD, look);
}
