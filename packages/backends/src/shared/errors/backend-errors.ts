import { existsSync, realpathSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { messageOf, REPAIR_MEMBER, systemCode } from "@kvorum/base";
import { BackendError, type BackendErrorCode } from "../../port/port.ts";
import { whereThrown } from "./where-thrown.ts";

/**
 * Turns whatever an engine threw into a `BackendError`, by the codes of Node, SQLite, LMDB and
 * classic-level. No other code interprets library errors. "CORRUPT" starts a repair, so an error
 * that may have another cause is "IO".
 * @param file the file or directory to name
 */
export function toBackendError(error: unknown, file: string): BackendError {
  return translate(error, file, CODES);
}

function translate(error: unknown, file: string, codes: Codes): BackendError {
  let innermost = error;
  for (let cause = error; cause !== undefined; cause = causeOf(cause)) {
    if (cause instanceof BackendError) return cause;
    const code = classify(cause, codes);
    if (code !== undefined) return describe(code, cause, { file, error });
    innermost = cause;
  }
  return describe("IO", innermost, { file, error });
}

/**
 * As `toBackendError`, for an engine of `defineEngine`, whose own `BackendError` may name no file.
 */
export function toEngineError(error: unknown, directory: string): BackendError {
  const found = translate(error, directory, MODULE_CODES);
  // "ENGINE" is about the module or its library, not about a store.
  if (found.code === "ENGINE" || found.message.includes(directory)) return found;
  const { code, message, remedy } = found;
  return new BackendError(code, `${directory}: ${message}`, { cause: error, remedy });
}

/**
 * SQLite also reports a read that failed with EIO as corruption, so one such error proves nothing.
 * Source: SQLITE_IOERR_CORRUPTFS in os_unix.c and vdbe.c.
 */
export function isSqliteCorrupt(error: unknown): boolean {
  return (nodeSqliteCode(error) ?? codeOf(error)) === "SQLITE_CORRUPT";
}

/**
 * Whether a message quotes EIO, in the words of Node, glibc or musl. Errors from threads and
 * libraries carry only their text. SQLite says "disk I/O error" of any call that fails.
 */
export function namesEio(message: string): boolean {
  return /\bEIO\b|Input\/output error|(?<!disk )I\/O error/.test(message);
}

function describe(
  code: BackendErrorCode,
  reason: unknown,
  { file, error }: { readonly file: string; readonly error: unknown },
): BackendError {
  const [what, remedy] = explainLongPath(reason, file) ?? [MEANINGS[code], remedyOf(code, reason)];
  // LevelDB knows its directory by a descriptor; see its open-store.ts.
  const message = messageOf(reason).replaceAll(/\/proc\/self\/fd\/\d+/g, () => file);
  const text = `${file}: ${what}: ${message}${whereThrown(reason)}`;
  return new BackendError(code, text, { cause: error, remedy });
}

function remedyOf(code: BackendErrorCode, reason: unknown): string | undefined {
  if (code === "CORRUPT") return REPAIR_MEMBER;
  return isUnmapped(reason) ? UNMAPPED : undefined;
}

/** With links resolved. Source: MAX_PATHNAME in os_unix.c, less 8 for "-journal" in pager.c. */
const SQLITE_PATH_BYTES_MAX = 504;

/** A module's error names only its directory, so this much is assumed for its file's name. */
const FILE_NAME_BYTES = 32;

/** SQLite says only "unable to open database file" of a path that is too long for it. */
function explainLongPath(
  reason: unknown,
  path: string,
): [what: string, remedy: string] | undefined {
  if (!String(nodeSqliteCode(reason) ?? codeOf(reason)).startsWith("SQLITE_CANTOPEN"))
    return undefined;
  const bytes = Buffer.byteLength(realPathOf(resolve(path)));
  if (bytes + FILE_NAME_BYTES <= SQLITE_PATH_BYTES_MAX) return undefined;
  const verb = bytes > SQLITE_PATH_BYTES_MAX ? "is" : "may be";
  return [
    `this path of ${bytes} bytes ${verb} too long for SQLite, which takes ${SQLITE_PATH_BYTES_MAX} with the file's name`,
    "use a directory with a shorter real path, or another engine",
  ];
}

function realPathOf(path: string): string {
  return existsSync(path) ? realpathSync(path) : join(realPathOf(dirname(path)), basename(path));
}

const UNMAPPED =
  "this file system may be unable to map files into memory, as some shared folders are: use another one";

/** ENODEV of mmap, which LMDB and LevelDB pass on as text. */
function isUnmapped(reason: unknown): boolean {
  return codeOf(reason) === "SQLITE_IOERR_SHMMAP" || /No such device(:|$)/.test(messageOf(reason));
}

const MEANINGS: Readonly<Record<BackendErrorCode, string>> = {
  IO: "the disk or the engine failed",
  NO_SPACE: "no space is left; free some and start again",
  CORRUPT: "the stored data is corrupt",
  CLOSED: "the store is closed",
  LOCKED: "in use by another process",
  ENGINE: "the engine can't be used",
  FORMAT: "the file breaks its format",
};

type Codes = ReadonlyMap<unknown, BackendErrorCode>;

const MODULE_CODES: Codes = new Map<unknown, BackendErrorCode>([
  ["ENOSPC", "NO_SPACE"],
  ["EDQUOT", "NO_SPACE"],
  ["SQLITE_FULL", "NO_SPACE"],
  ["SQLITE_CORRUPT", "CORRUPT"],
  ["SQLITE_BUSY", "LOCKED"],
  ["LEVEL_CORRUPTION", "CORRUPT"],
  ["LEVEL_LOCKED", "LOCKED"],
  // LMDB passes on errno as a number: ENOSPC, EDQUOT.
  [28, "NO_SPACE"],
  [122, "NO_SPACE"],
  // MDB_PAGE_NOTFOUND, MDB_CORRUPTED, MDB_VERSION_MISMATCH.
  [-30797, "CORRUPT"],
  [-30796, "CORRUPT"],
  [-30794, "ENGINE"],
]);

/**
 * A library also refuses a header that is newer, or encrypted with another key. The built-in engines
 * encrypt nothing and check the version first, so only for them is that corruption.
 */
const CODES: Codes = new Map<unknown, BackendErrorCode>([
  ...MODULE_CODES,
  ["SQLITE_NOTADB", "CORRUPT"],
  // MDB_INVALID.
  [-30793, "CORRUPT"],
]);

/**
 * LevelDB and RocksDB also say "Corruption" of a file that they can't read for now, and of a format
 * that they don't know. Source: `Status::Corruption` in version_edit.cc, version_edit_handler.cc,
 * format.cc and compression.cc.
 */
const NOT_CORRUPTION =
  /IO error: (?!No such file)|unsupported|not supported|newer version|unknown (tag|footer|checksum)/i;

/** By SQLite's result code. Source: sqlite.org/rescode.html. */
const SQLITE_NAMES: Readonly<Record<number, string>> = {
  5: "SQLITE_BUSY",
  11: "SQLITE_CORRUPT",
  13: "SQLITE_FULL",
  14: "SQLITE_CANTOPEN",
  26: "SQLITE_NOTADB",
};

/** node:sqlite has one `code` for all errors, and SQLite's extended result code in `errcode`. */
function nodeSqliteCode(error: unknown): string | undefined {
  if (codeOf(error) !== "ERR_SQLITE_ERROR") return undefined;
  return SQLITE_NAMES[(error as { readonly errcode: number }).errcode & 0xff];
}

function classify(error: unknown, codes: Codes): BackendErrorCode | undefined {
  const raw = nodeSqliteCode(error) ?? systemCode(error) ?? codeOf(error);
  // Space comes first: LevelDB says "IO error: ...: No space left on device" under one code.
  // EDQUOT is "Disk quota exceeded" in glibc, and "Quota exceeded" in musl.
  if (/no space left|quota exceeded/i.test(messageOf(error))) return "NO_SPACE";
  if (namesEio(messageOf(error))) return "IO";
  // LevelDB and RocksDB start the message with this; a binding may prefix its operation.
  if (/(^|: )corruption:/i.test(messageOf(error))) {
    return NOT_CORRUPTION.test(messageOf(error)) ? "IO" : "CORRUPT";
  }
  const code = codes.get(raw);
  if (code !== undefined) return code;
  if (typeof raw === "string" && /^SQLITE_CORRUPT/.test(raw)) return "CORRUPT";
  return undefined;
}

function codeOf(error: unknown): unknown {
  return typeof error === "object" && error !== null && "code" in error ? error.code : undefined;
}

function causeOf(error: unknown): unknown {
  return typeof error === "object" && error !== null && "cause" in error ? error.cause : undefined;
}
