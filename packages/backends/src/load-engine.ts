import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { isAbsolute, join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { messageOf } from "@kvorum/base";
import { exportedEngine, faultOf } from "./engine-module.js";
import type { FastEngine } from "./fast-paths.js";
import { loadNative } from "./os/native-library.js";
import { BackendError, type Engine } from "./port.js";
import { portOnly } from "./port-only.js";

/** The engines of this package, in the order in which help texts name them. */
export const ENGINE_NAMES = ["lmdb", "leveldb", "sqlite", "memory"] as const;

/**
 * Engines in their own packages, which use only the public engine API. Users install the library.
 */
export const OPTIONAL_ENGINE_NAMES = ["rocksdb"] as const;

type EngineName = (typeof ENGINE_NAMES | typeof OPTIONAL_ENGINE_NAMES)[number];

const BY_NAME: Readonly<Record<EngineName, () => Promise<unknown>>> = {
  lmdb: () => loadNative("lmdb", () => import("./lmdb/engine.js")),
  leveldb: () => loadNative("classic-level", () => import("./leveldb/engine.js")),
  async sqlite() {
    // Load it now: a later failure would leave the data directory already assigned to SQLite.
    (await import("./sqlite/library.js")).loadSqlite();
    return import("./sqlite/engine.js");
  },
  memory: () => import("./memory/engine.js"),
  rocksdb: () => import(new URL("../../rocksdb/dist/engine.js", import.meta.url).href),
};

/**
 * The engine behind the value of `--backend`; only the one that is asked for is loaded.
 * @param backend one of the names above, a path ("./my-engine.js", relative to the working
 *   directory, or absolute), or a module installed there; such a module exports `engine` or
 *   a default. Settings may follow: "./my-engine.js?cache=64MB&sync=false"
 * @throws BackendError "ENGINE"
 */
export async function loadEngine(backend: string): Promise<Engine> {
  const { nameOrModule, settings } = splitSettings(backend);
  const engine = await load(nameOrModule);
  if (settings === undefined) return engine;
  try {
    if (engine.configure !== undefined) {
      const configured: FastEngine = engine.configure(settingsOf(settings));
      // A data directory records these. A module's settings may hold secrets, so they are left out.
      return isEngineName(nameOrModule) ? Object.assign({}, configured, { settings }) : configured;
    }
  } catch (error) {
    const text = `--backend ${JSON.stringify(backend)}: ${messageOf(error)}`;
    throw new BackendError("ENGINE", text, { cause: error });
  }
  const text = `--backend ${JSON.stringify(backend)}: the engine "${engine.name}" has no settings`;
  throw new BackendError("ENGINE", `${text}; give "${nameOrModule}" alone`);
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
      if (value.length === 0)
        throw new BackendError("ENGINE", `"${part}" has no value: NAME=VALUE`);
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
    throw unusable(nameOrModule, `it can't be loaded: ${reason}`, error);
  }
  const engine = exportedEngine(module);
  const fault = faultOf(engine);
  if (fault !== undefined) throw unusable(nameOrModule, fault);
  return isEngineName(nameOrModule) ? (engine as Engine) : portOnly(engine as Engine);
}

/** Whether this is the name of an engine that comes with Kvorum. */
export function isEngineName(text: string): text is EngineName {
  return Object.hasOwn(BY_NAME, text);
}

/** The URL of a path or module, seen from the working directory and not from this package. */
function locate(nameOrModule: string): string {
  const path = resolve(nameOrModule);
  const looksLikePath = /^\.{1,2}[\\/]/.test(nameOrModule) || isAbsolute(nameOrModule);
  if (looksLikePath || existsSync(path)) return pathToFileURL(path).href;
  const found = createRequire(join(process.cwd(), "package.json")).resolve(nameOrModule);
  return pathToFileURL(found).href;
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
