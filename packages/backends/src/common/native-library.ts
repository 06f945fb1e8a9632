import { fileURLToPath } from "node:url";
import { messageOf } from "@kvorum/base";
import { BackendError } from "../port.js";

/**
 * Loads a library that has a native part. Call it where the library is used first, so that a start
 * needs only the libraries of its own engine.
 * @param name of the npm package
 * @throws BackendError "ENGINE", one line that names the library and the remedy
 */
export async function loadNative<T>(name: string, load: () => Promise<T>): Promise<T> {
  try {
    return await load();
  } catch (cause) {
    const [reason] = messageOf(cause).split("\n", 1);
    const system = `${process.platform}-${process.arch}`;
    // It makes an URL of its path without escaping it.
    const isMisled = name === "lmdb" && /[%#?]/.test(fileURLToPath(import.meta.url));
    const remedy = isMisled
      ? "It does not find its binary in a path with %, # or ?: install Kvorum elsewhere, or give another --backend"
      : `Its binary for ${system} is missing or broken: run "npm install --include=optional" again on this machine`;
    const text = `Node ${process.versions.node} can't load the library ${name}: ${reason}. ${remedy}`;
    throw new BackendError("ENGINE", text, { cause });
  }
}
