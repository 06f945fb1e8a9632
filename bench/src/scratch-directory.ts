import { mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";

/** A new directory that only this user can enter. It is removed when disposed, or at the exit. */
export function scratchDirectory(parent: string): Disposable & { readonly path: string } {
  const path = mkdtempSync(join(parent, "kvorum-bench-"));
  // A server that was just killed may still create a file.
  const remove = (): void => rmSync(path, { recursive: true, force: true, maxRetries: 5 });
  // A run that is interrupted leaves nothing behind either; the servers have been ended by then.
  process.once("exit", remove);
  return {
    path,
    [Symbol.dispose]() {
      process.off("exit", remove);
      remove();
    },
  };
}
