import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { nativeError } from "./native-library.ts";

/**
 * Locks a byte range of an open file; a `length` of 0 means to the end of the file and beyond. The
 * lock is exclusive unless `shared`. Returns whether it got the lock; throws if the file can't be
 * locked at all.
 */
export type TryLock = (
  descriptor: number,
  offset: number,
  length: number,
  options?: { readonly shared: boolean },
) => boolean;

const require = createRequire(import.meta.url);

/**
 * From the library fs-native-extensions. Call it where a lock is needed, so that importing the
 * package loads no native code.
 * @throws BackendError "ENGINE"
 */
export function loadTryLock(): TryLock {
  try {
    return fromLibrary();
  } catch (cause) {
    throw nativeError("fs-native-extensions", cause);
  }
}

function fromLibrary(): TryLock {
  try {
    return (require("fs-native-extensions") as { readonly tryLock: TryLock }).tryLock;
  } catch (error) {
    const isMissing = (error as NodeJS.ErrnoException).code === "ADDON_NOT_FOUND";
    if (!isMissing || process.platform !== "linux") throw error;
    return fromBinary();
  }
}

/** On Alpine the library looks for a musl binary and has none. The glibc one works there too. */
function fromBinary(): TryLock {
  const name = "fs-native-extensions";
  // By its path, since the library doesn't export it.
  const folder = dirname(require.resolve(name));
  const path = join(folder, "prebuilds", `linux-${process.arch}`, `${name}.node`);
  const binary = require(path) as {
    tryLock(descriptor: number, offset: number, length: number, isExclusive: boolean): void;
  };
  return (descriptor, offset, length, options) => {
    try {
      binary.tryLock(descriptor, offset, length, options?.shared !== true);
      return true;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "EAGAIN") return false;
      throw error;
    }
  };
}
