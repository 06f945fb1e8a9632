import { spawnSync } from "node:child_process";
import { existsSync, statSync } from "node:fs";
import { createRequire } from "node:module";
import { isAbsolute, join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { messageOf } from "@kvorum/base";
import { withoutPreloads } from "@kvorum/base/node";
import { exportedEngine, faultOf } from "../port/engine-module.ts";
import type { FastEngine } from "../port/fast-paths.ts";
import { BackendError, type Engine } from "../port/port.ts";
import { portOnly } from "../port/port-only.ts";
import { whereThrown } from "../shared/errors/where-thrown.ts";
import { loadNative } from "../shared/os/native-library.ts";
import { rocksdbModule } from "../shared/thread/rocksdb-module.ts";
import { type EngineName, isEngineName } from "./engine-names.ts";
import { redactError, redactorOf, shownBackend, withRedactedErrors } from "./secret-settings.ts";

const BY_NAME: Readonly<Record<EngineName, () => Promise<unknown>>> = {
  lmdb: () => loadNative("lmdb", () => import("./lmdb/engine.ts")),
  leveldb: () => loadNative("classic-level", () => import("./leveldb/engine.ts")),
  async sqlite() {
    // Load it now: a later failure would leave the data directory already assigned to SQLite.
    (await import("./sqlite/library.ts")).loadSqlite();
    return import("./sqlite/engine.ts");
  },
  memory: () => import("./memory/engine.ts"),
  rocksdb: () => import(rocksdbModule()),
};

/** Source: "Modules: TypeScript" in Node's manual. */
const TYPESCRIPT_HINT =
  "Node runs TypeScript outside node_modules, if its types can simply be erased " +
  'and its imports end in ".ts"; otherwise compile it, and name the JavaScript file';

/**
 * The engine behind the value of `--backend`; only the one that is asked for is loaded.
 * @param backend a built-in engine's name ("lmdb"), a path ("./my-engine.js", relative to the working
 *   directory, or absolute), or a module installed there; such a module exports `engine` or
 *   a default. Settings may follow: "./my-engine.js?cache=64MB&sync=false"
 * @throws BackendError "ENGINE"
 */
export async function loadEngine(backend: string): Promise<Engine> {
  const { nameOrModule, settings } = splitSettings(backend);
  const engine = await load(nameOrModule);
  if (settings === undefined) return engine;
  const flag = `--backend ${JSON.stringify(shownBackend(backend, engine))}`;
  if (engine.configure === undefined) {
    const text = `${flag}: the engine "${engine.name}" has no settings`;
    throw new BackendError("ENGINE", `${text}; give "${nameOrModule}" alone`);
  }
  const redact = redactorOf(backend, engine);
  try {
    const configured: FastEngine = engine.configure(settingsOf(settings));
    // A data directory records these. A module's settings may hold secrets, so they are left out.
    if (isEngineName(nameOrModule)) return Object.assign({}, configured, { settings });
    return redact === undefined ? configured : withRedactedErrors(configured, redact);
  } catch (error) {
    const cause = redact === undefined ? error : redactError(error, redact);
    throw new BackendError("ENGINE", `${flag}: ${messageOf(cause)}`, { cause });
  }
}

/**
 * An engine that a program passes as an object, checked and wrapped like a module's.
 * @throws BackendError "ENGINE"
 */
export function checkedEngine(value: object): Engine {
  const fault = faultOf(value);
  if (fault === undefined) return portOnly(value as Engine);
  const remedy = "Pass the result of defineEngine, or the name of an engine";
  throw new BackendError("ENGINE", `the object is no storage engine: ${fault}. ${remedy}`);
}

/** A question mark begins the settings, unless it belongs to the name of a file. */
function splitSettings(backend: string): { nameOrModule: string; settings: string | undefined } {
  const at = backend.indexOf("?");
  // An engine's name goes first: a data directory may be named after the whole value.
  const isWhole = at < 0 || (!isEngineName(backend.slice(0, at)) && existsSync(resolve(backend)));
  if (isWhole) return { nameOrModule: backend, settings: undefined };
  return { nameOrModule: backend.slice(0, at), settings: backend.slice(at + 1) };
}

/** Parses "cache=64MB&sync=false". Values may be percent-encoded, as in a URL. */
function settingsOf(text: string): Readonly<Record<string, string>> {
  const parts = text.split("&").filter((part) => part !== "");
  return Object.fromEntries(
    parts.map((part) => {
      const [name = "", ...value] = part.split("=");
      if (value.length === 0) {
        const remedy = 'NAME=VALUE; write an "&" inside a value as %26';
        throw new BackendError("ENGINE", `"${part}" has no value: ${remedy}`);
      }
      return [name, decodeURIComponent(value.join("="))];
    }),
  );
}

async function load(nameOrModule: string): Promise<Engine> {
  let module: unknown;
  try {
    module = isEngineName(nameOrModule)
      ? await BY_NAME[nameOrModule]()
      : await import(locate(nameOrModule));
  } catch (error) {
    if (error instanceof BackendError) {
      const message = `--backend ${nameOrModule} can't be used here: ${error.message}`;
      throw new BackendError("ENGINE", message, { cause: error });
    }
    // Node adds lines about which module asked for it.
    const [reason] = messageOf(error).split("\n", 1);
    const hint = /\.[cm]?ts$/.test(nameOrModule) ? `. ${TYPESCRIPT_HINT}` : "";
    const fault = `it can't be loaded: ${reason}${whereThrown(error)}${hint}`;
    throw unusable(nameOrModule, fault, error);
  }
  const engine = exportedEngine(module);
  const fault = faultOf(engine);
  if (fault !== undefined) throw unusable(nameOrModule, fault);
  return isEngineName(nameOrModule) ? (engine as Engine) : portOnly(engine as Engine);
}

/** The URL of a path or module, seen from the working directory and not from this package. */
function locate(nameOrModule: string): string {
  const path = resolve(nameOrModule);
  const looksLikePath = /^\.{1,2}[\\/]/.test(nameOrModule) || isAbsolute(nameOrModule);
  if (looksLikePath || existsSync(path)) return pathToFileURL(path).href;
  const imported = resolveAsImport(nameOrModule);
  if (imported !== undefined) return imported;
  // This also finds a file without its extension, and says why if it finds nothing.
  const found = createRequire(join(process.cwd(), "package.json")).resolve(nameOrModule);
  return pathToFileURL(found).href;
}

/**
 * The file that `import` finds from the working directory, if any. It takes a child process, because
 * `import.meta.resolve` accepts another parent only with an experimental flag.
 */
function resolveAsImport(specifier: string): string | undefined {
  const script = `console.log(import.meta.resolve(${JSON.stringify(specifier)}))`;
  const { execArgv = [], env } = withoutPreloads();
  const args = [...execArgv, "--input-type=module", "--eval", script];
  const { stdout } = spawnSync(process.execPath, args, { encoding: "utf8", env });
  const url = /^file:.*$/m.exec(stdout ?? "")?.[0];
  return url !== undefined && statSync(new URL(url), { throwIfNoEntry: false })?.isFile()
    ? url
    : undefined;
}

function unusable(value: string, fault: string, cause?: unknown): BackendError {
  return new BackendError(
    "ENGINE",
    `--backend ${JSON.stringify(value)} is no storage engine: ${fault}. ` +
      `Give one of ${Object.keys(BY_NAME).join(", ")}, or the path or name of a module that exports ` +
      "an engine (docs/engines.md)",
    { cause },
  );
}
