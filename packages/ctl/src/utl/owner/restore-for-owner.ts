import { dirname, resolve, sep } from "node:path";
import type { Io } from "../../cli/io.js";
import { consoleLine, consoleWarning } from "../console-line.js";
import { asOwner, type OwnedMember } from "./as-owner.js";
import { NewFiles, topmostMissing } from "./new-files.js";
import { chownCommand, ownerOf } from "./owner.js";
import { refuseLinksTo } from "./refuse-links.js";

/**
 * Lets root restore for the user whose empty directory it is. If there is none, it prints the
 * `chown` that the member needs.
 */
export async function restoreForOwner<Result>(
  io: Io,
  location: OwnedMember,
  restore: () => Promise<Result>,
): Promise<Result> {
  if (process.geteuid?.() !== 0) return restore();
  const directories = [location.dataDir, location.walDir ?? []].flat();
  if (ownerOf(directories) !== undefined) return asOwner(io, location, restore);
  directories.forEach(refuseLinksTo);
  const tops = outermost(directories.map(topmostMissing));
  const likely = ownerOf(tops.map((path) => dirname(resolve(path))));
  const leftovers = likely && new NewFiles(likely, directories);
  const result = await restore().catch((error: unknown) => {
    // An empty directory of root's would lock that user out.
    leftovers?.handOver();
    throw error;
  });
  const print = likely === undefined ? consoleLine : consoleWarning;
  const advice = `unless the member runs as root, run ${chownCommand(likely, tops)}`;
  print(io, `the restored files belong to root; ${advice}`);
  return result;
}

function outermost(paths: readonly string[]): string[] {
  const isWithin = (path: string, other: string) => resolve(path).startsWith(resolve(other) + sep);
  return [...new Set(paths)].filter((path) => !paths.some((other) => isWithin(path, other)));
}
