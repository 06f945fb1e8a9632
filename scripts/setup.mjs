// Installs what is missing and builds: what `npm start` and `npm test` do first.
import { spawnSync } from "node:child_process";
import {
  existsSync,
  mkdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { dirname, join, resolve } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { oneAtATime } from "./one-at-a-time.mjs";
import { refuseOldNode } from "./refuse-old-node.mjs";

export const root = dirname(dirname(fileURLToPath(import.meta.url)));

/**
 * Runs a program in the workspace and ends this process with its status when it fails, unless it
 * `mayFail`.
 * @returns whether it succeeded
 */
export function run(command, args, { mayFail = false, ...options } = {}) {
  const result = spawnSync(command, args, { cwd: root, stdio: "inherit", ...options });
  if (result.error) {
    console.error(`${command} could not be started: ${result.error.message}`);
    process.exit(1);
  }
  if (result.status !== 0 && !mayFail) process.exit(result.status ?? 1);
  return result.status === 0;
}

/** Runs npm quietly, as `run` does. */
export function npm(args, { env: more, ...options } = {}) {
  const all = [...args, "--no-audit", "--no-fund", "--loglevel=error"];
  const headers = headersOfNode();
  const env = { ...process.env, ...more };
  if (headers !== undefined) env.npm_config_nodedir ??= headers;
  const script = process.env.npm_execpath;
  if (script?.endsWith(".js")) run(process.execPath, [script, ...all], { env, ...options });
  else run("npm", all, { env, ...options });
}

/** Node's headers beside its executable, for the one library that may have to be compiled. */
function headersOfNode() {
  const prefix = dirname(dirname(process.execPath));
  return existsSync(join(prefix, "include", "node", "node.h")) ? prefix : undefined;
}

function isInstalled() {
  const marker = join(root, "node_modules", ".package-lock.json");
  if (!existsSync(marker) || !existsSync(join(root, "node_modules", "typescript"))) return false;
  return statSync(marker).mtimeMs >= statSync(join(root, "package-lock.json")).mtimeMs;
}

/** Libraries that only some need, by the engine; each is for the case that those before it fail. */
const LIBRARIES = {
  /** Before Node 22.14 it is compiled, once; later versions of Node have it from their own `npm ci`. */
  async sqlite() {
    const library = built("backends/dist/engines/sqlite/library.js");
    const { sqliteLibraries } = await import(library);
    return sqliteLibraries().map(({ name, specifier, isCompiled }) => ({
      folder: isCompiled ? "sqlite" : "sqlite-binaries",
      name,
      specifier,
      isCompiled,
      load: `(await import(${JSON.stringify(library)})).loadSqlite()`,
      text: isCompiled
        ? `Installing SQLite for Node ${process.versions.node}. Where it has to be compiled, this takes ` +
          "a C++ compiler, make, python3 and a minute or two, once; Node 22.14 and later need none of it"
        : "Installing SQLite's library, once",
    }));
  },
  async rocksdb() {
    const library = built("rocksdb/dist/library.js");
    const { ROCKSDB_NAME, ROCKSDB_SPECIFIER, faultOfNode } = await import(library);
    // No library helps this version of Node; the engine says so.
    if (faultOfNode() !== undefined) return [];
    return [
      {
        folder: "rocksdb",
        name: ROCKSDB_NAME,
        specifier: ROCKSDB_SPECIFIER,
        load: `(await import(${JSON.stringify(library)})).loadLibrary()`,
        text: "Installing RocksDB's library, once",
      },
    ];
  },
};

function built(path) {
  return pathToFileURL(join(root, "packages", path)).href;
}

/**
 * @param options.engines those whose libraries are needed, by their names; others are passed over
 * @param options.wanted those that can be done without
 * @param options.isForTests whether a less optimized library will do; so it does in a test's children
 */
export async function setup({ engines, wanted = [], isForTests = "VITEST" in process.env }) {
  refuseOldNode();
  await oneAtATime(join(root, ".kvorum", "building"), () =>
    installAndBuild({ engines, wanted, isForTests }),
  );
}

async function installAndBuild({ engines, wanted, isForTests }) {
  if (!isInstalled()) {
    console.log("Installing dependencies");
    // NODE_ENV=production would leave out what builds.
    npm(["ci", "--include=dev"]);
  }
  run(process.execPath, [join(root, "node_modules", "typescript", "bin", "tsc"), "-b"]);
  run(process.execPath, [join(root, "scripts", "package", "build.mjs")]);
  for (const engine of [...engines, ...wanted]) {
    const libraries = (await LIBRARIES[engine]?.()) ?? [];
    for (const library of libraries) {
      const mayFail = wanted.includes(engine) || library !== libraries.at(-1);
      install(library, { mayFail, isForTests });
    }
  }
}

/**
 * SQLite compiles in half the time with -O1, but runs slower. So that build has a folder of its own,
 * and anything but tests replaces the link to it.
 */
const FOR_TESTS = { suffix: "-for-tests", env: { CFLAGS: "-O1", CXXFLAGS: "-O1" } };

function install({ folder, name, specifier, isCompiled, load, text }, { mayFail, isForTests }) {
  // In a process of its own, as this one would remember what it has not found.
  const isThere = () =>
    spawnSync(process.execPath, ["--input-type=module", "-e", load]).status === 0;
  // `npm ci` empties node_modules, so there is only a link.
  const link = join(root, "node_modules", name);
  const isTestBuild = existsSync(link) && realpathSync(link).includes(folder + FOR_TESTS.suffix);
  if (isTestBuild && !isForTests) rmSync(link);
  if (isThere()) return;
  const isQuick = isCompiled && isForTests;
  const usual = join(root, ".kvorum", folder);
  const place = isQuick ? usual + FOR_TESTS.suffix : usual;
  for (const each of new Set([usual, place])) {
    rmSync(link, { force: true, recursive: true });
    mkdirSync(dirname(link), { recursive: true });
    symlinkSync(join(each, "node_modules", name), link, "junction");
    if (isThere()) return;
  }
  console.log(text);
  rmSync(place, { force: true, recursive: true });
  mkdirSync(place, { recursive: true });
  // From 12 on npm runs no install script that is not named.
  writeFileSync(join(place, "package.json"), '{ "allowScripts": { "better-sqlite3": true } }\n');
  // With JOBS, node-gyp compiles SQLite and its binding at the same time.
  const env = { JOBS: process.env.JOBS ?? "2", ...(isQuick && FOR_TESTS.env) };
  npm(["install", "--prefix", place, "--no-save", "--no-package-lock", specifier], {
    mayFail,
    env,
  });
}

/** The engines that a script's arguments ask for: `--backend sqlite`, `--backends=lmdb,sqlite`. */
export function enginesIn(args, env = process.env) {
  const texts = [...args, env.KVORUM_BACKEND ?? "", env.ETCD_BACKEND ?? ""];
  const isAsked = (name) => texts.some((text) => new RegExp(`(^|[=,])${name}([,? ]|$)`).test(text));
  const usesSqlite = texts.flatMap((text) => text.split(/[=,?]| --/)).some(importsSqlite);
  return Object.keys(LIBRARIES).filter(
    (name) => isAsked(name) || (name === "sqlite" && usesSqlite),
  );
}

/** Whether this is the path of a module that needs SQLite's library, as the example does. */
function importsSqlite(path) {
  const file = resolve(root, path);
  if (!/\.[cm]?js$/.test(path) || !statSync(file, { throwIfNoEntry: false })?.isFile())
    return false;
  return readFileSync(file, "utf8").includes("better-sqlite3");
}
