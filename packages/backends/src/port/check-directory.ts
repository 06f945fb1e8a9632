import { messageOf } from "@kvorum/base";
import { heldDirectories } from "@kvorum/base/node";
import { BackendError } from "./port.ts";

/**
 * Call it before work in which a library or another thread may open a store's files by their paths.
 * @throws BackendError "IO" if the path no longer leads into the directory that the member holds
 */
export function checkDirectory(path: string): void {
  try {
    heldDirectories.check(path);
  } catch (cause) {
    throw new BackendError("IO", messageOf(cause), { cause });
  }
}
