import { CtlError } from "../../cli/ctl-error.js";
import { PathWalk } from "./path-walk.js";

/** Only root is refused: the kernel limits every other caller. @throws CtlError */
export function refuseLinks(unsafeLinks: readonly string[]): void {
  if (unsafeLinks.length === 0 || process.geteuid?.() !== 0) return;
  const remedy = "Remove the link, give its target to that user, or name the real path";
  throw new CtlError("error", `${unsafeLinks[0]}; root won't follow it. ${remedy}`);
}

/**
 * For a directory in which root creates its own files, such as a snapshot. It may lie in a data
 * directory too.
 * @throws CtlError
 */
export function refuseLinksTo(directory: string): void {
  const walk = new PathWalk();
  try {
    walk.find(directory);
  } finally {
    walk.close();
  }
  refuseLinks(walk.unsafeLinks);
}
