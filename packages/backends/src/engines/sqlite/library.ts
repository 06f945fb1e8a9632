import { statSync } from "node:fs";
import { createRequire } from "node:module";
import type Database from "better-sqlite3";
import { nativeError } from "../../shared/os/native-library.ts";

const LIBRARY = "better-sqlite3";

const COMPILE =
  `Or compile it with "npm explore ${LIBRARY} -- npm run build-release", ` +
  "which takes a C++ compiler, make and python3";

const require = createRequire(import.meta.url);

/**
 * The class of SQLite's connections.
 * @throws BackendError "ENGINE" that says why the library can't be loaded, and what to do
 */
export function loadSqlite(): typeof Database {
  let library: typeof Database | undefined;
  try {
    // Node's realpathSync stops following links if the last stat was of a pipe or a socket. A
    // library that is linked, as by pnpm, would then miss its own dependencies.
    statSync("/");
    library = require(LIBRARY) as typeof Database;
    // The native part is loaded with the first connection.
    new library(":memory:").close();
    return library;
  } catch (cause) {
    const error = nativeError(LIBRARY, cause);
    // The library is installed with its sources, but has no binary that suits this system.
    if (library !== undefined) error.message += `. ${COMPILE}`;
    throw error;
  }
}
