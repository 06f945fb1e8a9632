import { fileURLToPath } from "node:url";
import { isError, messageOf } from "@kvorum/base";
import { BackendError } from "../../port/port.ts";

/**
 * Loads a library that has a native part. Call it where the library is used first, so that a start
 * needs only the libraries of its own engine.
 * @param name the npm package
 * @throws BackendError "ENGINE", one line that names the library and the remedy
 */
export async function loadNative<T>(name: string, load: () => Promise<T>): Promise<T> {
  try {
    return await load();
  } catch (cause) {
    throw nativeError(name, cause);
  }
}

/**
 * Explains why a library with a native part can't be loaded: one line with the cause and the
 * remedy.
 * @param name the npm package
 * @param cause what loading it threw
 */
export function nativeError(name: string, cause: unknown): BackendError {
  const reason = reasonOf(cause);
  const what = `Node ${process.versions.node} can't load the library ${name}`;
  return new BackendError("ENGINE", `${what}: ${reason}. ${remedyOf(name, reason)}`, { cause });
}

/** Some loaders say only that they have no binary, and put the system's reason in `cause`. */
function reasonOf(error: unknown): string {
  let failure = error;
  for (let inner = error; isError(inner); inner = inner.cause) {
    // Loaders also list the candidates that are not installed.
    if (!inner.message.startsWith("Cannot find module")) failure = inner;
  }
  const message = messageOf(failure);
  // Node wraps this one message, and its first line has only the path.
  return message.includes("NODE_MODULE_VERSION")
    ? message.replaceAll("\n", " ").split(". Please", 1)[0]!
    : message.split("\n", 1)[0]!;
}

function remedyOf(name: string, reason: string): string {
  // lmdb builds a URL from its path without escaping it.
  if (name === "lmdb" && /[%#?]/.test(fileURLToPath(import.meta.url))) {
    return "It does not find its binary in a path with %, # or ?: install Kvorum elsewhere, or give another --backend";
  }
  if (/(GLIBCXX|CXXABI)_[\d.]+' not found/.test(reason)) {
    return "This system's libstdc++ is too old for its binary: install a newer one, or use a newer system";
  }
  if (/GLIBC_[\d.]+' not found/.test(reason)) {
    return name === "lmdb"
      ? "This system is too old for its binary: lmdb needs glibc 2.34, --backend leveldb 2.28"
      : "This system's glibc is too old for its binary: use a newer system";
  }
  // The messages of glibc and of musl.
  const needed = /([^\s/]+\.so[.\d]*): (cannot open shared object file: )?No such file/.exec(
    reason,
  );
  if (needed !== null) return `Install the system's package that has ${needed[1]}`;
  if (reason.includes("failed to map segment")) {
    return "Install it on a file system that is not mounted noexec, or raise the limit of ulimit -v";
  }
  if (reason.includes("NODE_MODULE_VERSION")) {
    return `It was compiled for another version of Node: run "npm rebuild ${name}"`;
  }
  if (/too many open files|EMFILE/i.test(reason))
    return "Raise the limit of open files (ulimit -n)";
  if (reason.includes("Code generation from strings disallowed")) {
    return "Allow that, or give --backend leveldb";
  }
  const system = `${process.platform}-${process.arch}`;
  return `Its binary for ${system} is missing or broken: run "npm install --include=optional" again on this machine`;
}
