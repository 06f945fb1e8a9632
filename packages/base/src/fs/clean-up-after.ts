import { isError, messageOf } from "../message-of.ts";
import { systemCode } from "../system-code.ts";

/**
 * Removes what a failed operation left, and returns the operation's error for the caller to throw.
 * If the removal fails too, the error's message says so, since the leftover takes disk space.
 */
export async function cleanUpAfter(error: unknown, remove: () => Promise<void>): Promise<unknown> {
  try {
    await remove();
  } catch (failure) {
    if (systemCode(failure) === "ENOENT" || !isError(error)) return error;
    const value = `${error.message} (and its files could not be removed: ${messageOf(failure)})`;
    Reflect.defineProperty(error, "message", { value, configurable: true, writable: true });
  }
  return error;
}
