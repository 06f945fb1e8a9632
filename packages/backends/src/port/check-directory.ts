import { messageOf } from "@kvorum/base";
import { heldDirectories, pinDirectory } from "@kvorum/base/node";
import { BackendError } from "./port.ts";

/**
 * Call it before work in which a library or another thread may open a store's files by their paths.
 * The checks of one path end in call order.
 * @throws BackendError "IO" if the path no longer leads into the directory that the member holds
 */
export function checkDirectory(path: string): Promise<void> {
  return heldDirectories.check(path).catch(throwMoved);
}

/** As `checkDirectory`, but it stops the event loop for as long as the disk hangs. */
export function checkDirectorySync(path: string): void {
  try {
    heldDirectories.checkSync(path);
  } catch (cause) {
    throwMoved(cause);
  }
}

function throwMoved(cause: unknown): never {
  throw new BackendError("IO", messageOf(cause), { cause });
}

/**
 * A path to a held directory that no later mount can lead elsewhere, until it is disposed of. It is
 * the usual path if the directory isn't held, or if the system has no such paths.
 * @throws as `checkDirectory` and `pinDirectory`
 */
export function lastingDirectory(path: string): { readonly path: string } & Disposable {
  if (!heldDirectories.has(path)) return { path, [Symbol.dispose]() {} };
  checkDirectorySync(path);
  const pinned = pinDirectory(path);
  return { path: pinned.lastingPath ?? path, [Symbol.dispose]: () => pinned.close() };
}
