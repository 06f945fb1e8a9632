// member/engine.json: the engine that wrote the store, its settings, and the store's directory.

import { COMPRESSED_FORMAT_VERSION, type FastEngine } from "@kvorum/backends";
import { decodeText, type FileSystem, replaceFile } from "@kvorum/base";
import { type DataDirPaths, MEMBER_FILES } from "../data-dir-paths.ts";
import { StorageError } from "../storage-error.ts";

/** What a data directory records about its engine. */
export interface StoredEngine {
  /** `Engine.name`. For a module this is not its path, and nothing is loaded by it. */
  readonly engine: string;
  /** The format version; docs/internals/storage-formats.md lists them. */
  readonly version: number;
  /** What followed "?" in --backend; empty for none. */
  readonly settings: string;
}

export interface EngineFile extends StoredEngine {
  /** A name in the member's directory. */
  readonly directory: string;
}

/** The format versions that this release opens. */
const FORMAT_VERSIONS: readonly number[] = [1, 2, 3];

const ENGINE_DIRECTORY = /^db(-[0-9a-f]+)?$/;

/** What to record for a new store of this engine. */
export function storedEngineOf({ name, formatVersion = 1, settings }: FastEngine): StoredEngine {
  const version = formatVersion;
  return { engine: name, version, settings: settings ?? impliedSettings(version) };
}

/** The value of --backend that opens a built-in engine as recorded: "lmdb?values=zstd". */
export function backendValueOf({ engine, settings }: StoredEngine): string {
  return settings === "" ? engine : `${engine}?${settings}`;
}

/** Older releases record no settings, but only one setting raises the version this far. */
function impliedSettings(version: number): string {
  return version === COMPRESSED_FORMAT_VERSION ? "values=zstd" : "";
}

/**
 * @returns undefined if the file does not exist
 * @throws StorageError "CORRUPT"; errors of the file system
 */
export async function readEngineFile(
  fs: FileSystem,
  { engineFile }: DataDirPaths,
): Promise<EngineFile | undefined> {
  if ((await fs.stat(engineFile)) === undefined) return undefined;
  // People rewrite a lost file in an editor, which may add a byte order mark.
  const decoded = decodeText(await fs.readFile(engineFile));
  if (decoded.kind === "error") throw corruptFile(engineFile, decoded.message);
  const { text } = decoded;
  let content: Partial<Record<keyof EngineFile, unknown>>;
  try {
    content = (JSON.parse(text) as typeof content | null) ?? {};
  } catch (cause) {
    throw corruptFile(engineFile, `holds no JSON: ${JSON.stringify(text)}`, cause);
  }
  const { engine, version, directory = MEMBER_FILES.firstStore } = content;
  if (typeof version !== "number" || !FORMAT_VERSIONS.includes(version)) {
    const what = `has version ${JSON.stringify(version)}, 1 to ${FORMAT_VERSIONS.at(-1)} was expected`;
    throw corruptFile(engineFile, `${what}: was it written by a newer Kvorum?`);
  }
  if (typeof engine !== "string" || engine === "") throw corruptFile(engineFile, "names no engine");
  if (typeof directory !== "string" || !ENGINE_DIRECTORY.test(directory)) {
    throw corruptFile(engineFile, `names no directory: ${JSON.stringify(directory)}`);
  }
  const { settings = impliedSettings(version) } = content;
  if (typeof settings !== "string") {
    throw corruptFile(engineFile, `has settings that are no text: ${JSON.stringify(settings)}`);
  }
  return { engine, version, settings, directory };
}

/** Replaces the file atomically. The caller syncs the directory. */
export async function writeEngineFile(
  fs: FileSystem,
  { engineFile }: DataDirPaths,
  { engine, version, settings, directory }: EngineFile,
): Promise<void> {
  const content = {
    engine,
    version,
    ...(directory !== MEMBER_FILES.firstStore && { directory }),
    ...(settings !== impliedSettings(version) && { settings }),
  };
  await replaceFile(fs, engineFile, Buffer.from(`${JSON.stringify(content)}\n`));
}

function corruptFile(path: string, what: string, cause?: unknown): StorageError {
  const message = `${path} ${what}; it should be {"engine":"NAME","version":1}, or version 3 after values=zstd`;
  return new StorageError("CORRUPT", message, { path, cause });
}
