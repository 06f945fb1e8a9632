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
    throw nativeError(name, cause);
  }
}

/** The error of `loadNative`, for a library that is loaded at once. */
export function nativeError(name: string, cause: unknown): BackendError {
  const [reason = ""] = messageOf(cause).split("\n", 1);
  const what = `Node ${process.versions.node} can't load the library ${name}`;
  return new BackendError("ENGINE", `${what}: ${reason}. ${remedyOf(name, reason)}`, { cause });
}

function remedyOf(name: string, reason: string): string {
  // It makes an URL of its path without escaping it.
  if (name === "lmdb" && /[%#?]/.test(fileURLToPath(import.meta.url))) {
    return "It does not find its binary in a path with %, # or ?: install Kvorum elsewhere, or give another --backend";
  }
  if (/GLIBC(XX)?_[\d.]+' not found/.test(reason)) {
    return "This system is too old for its binary: lmdb needs glibc 2.34, --backend leveldb 2.28";
  }
  if (reason.includes("Code generation from strings disallowed")) {
    return "Allow that, or give --backend leveldb";
  }
  const system = `${process.platform}-${process.arch}`;
  return `Its binary for ${system} is missing or broken: run "npm install --include=optional" again on this machine`;
}
