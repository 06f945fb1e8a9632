import { statSync } from "node:fs";
import { createRequire } from "node:module";
import { messageOf } from "@kvorum/base";
import type Database from "better-sqlite3";
import { BackendError } from "../../port/port.js";
import { isDlopenError, nativeError } from "../../shared/os/native-library.js";

/** A version of better-sqlite3, and how to get it. */
export interface SqliteLibrary {
  /** What it is loaded by. */
  readonly name: string;
  /** What `npm install` is given. */
  readonly specifier: string;
  /** Unless its installation finds a binary to download. */
  readonly isCompiled: boolean;
}

/**
 * Ships with prebuilt binaries. They crash a process whose Node-API is older than theirs, although
 * npm installs them for every Node 22. Under Node 20 the package is not installed.
 */
const WITH_BINARIES: SqliteLibrary = {
  name: "better-sqlite3",
  specifier: "better-sqlite3@13.2.0",
  isCompiled: false,
};

/** Node has it from 22.14 and 23.6 on. Source: NAPI_VERSION in better-sqlite3's binding.gyp. */
const NODE_API_OF_BINARIES = 10;

/**
 * better-sqlite3 12 works in Node 20 too, but may need a compiler. So it is no dependency, and has
 * a name of its own to stand beside the other. Both write the same files.
 */
const FOR_ANY_NODE: SqliteLibrary = {
  name: "better-sqlite3-12",
  specifier: "better-sqlite3-12@npm:better-sqlite3@12.11.1",
  isCompiled: true,
};

const require = createRequire(import.meta.url);

/** The libraries that may work in this version of Node, the best first. */
export function sqliteLibraries(nodeApi = Number(process.versions.napi)): SqliteLibrary[] {
  return nodeApi < NODE_API_OF_BINARIES ? [FOR_ANY_NODE] : [WITH_BINARIES, FOR_ANY_NODE];
}

/**
 * The class of SQLite's connections, from the library that works here.
 * @throws BackendError "ENGINE" with the command that installs it, or why an installed one fails
 */
export function loadSqlite(): typeof Database {
  const { node } = process.versions;
  const libraries = sqliteLibraries();
  const reasons: string[] = [];
  let refused: { readonly name: string; readonly error: unknown } | undefined;
  for (const { name } of libraries) {
    try {
      // Node's realpathSync stops following links if the last stat was of a pipe or a socket. A
      // library that is linked, as in a clone or by pnpm, would then miss its own dependencies.
      statSync("/");
      const library = require(name) as typeof Database;
      // The native part is loaded with the first connection.
      new library(":memory:").close();
      return library;
    } catch (error) {
      reasons.push(messageOf(error).split("\n", 1)[0]!);
      if (isDlopenError(error)) refused = { name, error };
    }
  }
  const compiled = `"npm install ${FOR_ANY_NODE.specifier}", whose install script must run and may take a C++ compiler, make and python3`;
  if (refused !== undefined) {
    const error = nativeError(refused.name, refused.error);
    if (refused.name === WITH_BINARIES.name) error.message += `. Or compile it with ${compiled}`;
    throw error;
  }
  const remedy = libraries.includes(WITH_BINARIES)
    ? `"npm install ${WITH_BINARIES.specifier}"; where that has no binary for the system, with ${compiled}`
    : `${compiled}; or use Node 22.14 or later, which needs none of this`;
  throw new BackendError(
    "ENGINE",
    `Node ${node} needs another library for SQLite (${reasons.join("; ")}). Install it with ${remedy}`,
  );
}
