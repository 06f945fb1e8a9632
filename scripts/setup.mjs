// Installs what is missing and builds: what `npm start` and `npm test` do first.
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, rmSync, statSync, symlinkSync } from "node:fs";
import { dirname, join } from "node:path";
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
function npm(args, options) {
  const all = [...args, "--no-audit", "--no-fund", "--loglevel=error"];
  const script = process.env.npm_execpath;
  if (script?.endsWith(".js")) run(process.execPath, [script, ...all], options);
  else run("npm", all, options);
}

function isInstalled() {
  const marker = join(root, "node_modules", ".package-lock.json");
  if (!existsSync(marker) || !existsSync(join(root, "node_modules", "typescript"))) return false;
  return statSync(marker).mtimeMs >= statSync(join(root, "package-lock.json")).mtimeMs;
}

/**
 * @param options.rocksdb whether RocksDB's library, which is no dependency, is "needed", or only
 *   "wanted" if it can be had
 */
export async function setup({ rocksdb } = {}) {
  refuseOldNode();
  await oneAtATime(join(root, ".kvorum", "building"), async () => {
    if (!isInstalled()) {
      console.log("Installing dependencies");
      // NODE_ENV=production would leave out what builds.
      npm(["ci", "--include=dev"]);
    }
    run(process.execPath, [join(root, "node_modules", "typescript", "bin", "tsc"), "-b"]);
    run(process.execPath, [join(root, "scripts", "package", "build.mjs")]);
    if (rocksdb !== undefined) await installRocksdb({ mayFail: rocksdb === "wanted" });
  });
}

/** Installs it outside node_modules, which `npm ci` empties, and leaves only a link there. */
async function installRocksdb({ mayFail }) {
  const library = pathToFileURL(join(root, "packages", "rocksdb", "src", "library.ts")).href;
  const { ROCKSDB_NAME, ROCKSDB_SPECIFIER } = await import(library);
  // A folder for each version, so that a clone gets a new one after an upgrade.
  const place = join(root, ".kvorum", `rocksdb-${ROCKSDB_SPECIFIER.split("@").at(-1)}`);
  const installed = join(place, "node_modules", ROCKSDB_NAME);
  const link = join(root, "node_modules", ROCKSDB_NAME);
  if (!existsSync(link)) {
    rmSync(link, { force: true });
    mkdirSync(dirname(link), { recursive: true });
    symlinkSync(installed, link, "junction");
  }
  // In a process of its own, as this one would remember what it has not found.
  const load = `(await import(${JSON.stringify(library)})).loadLibrary()`;
  if (spawnSync(process.execPath, ["--input-type=module", "-e", load]).status === 0) return;
  console.log("Installing RocksDB's library, once");
  rmSync(place, { force: true, recursive: true });
  mkdirSync(place, { recursive: true });
  const flags = ["--prefix", place, "--no-save", "--no-package-lock"];
  npm(["install", ...flags, ROCKSDB_SPECIFIER], { mayFail });
}

/** The options of `setup` for a script's arguments: `--backend rocksdb`, `--engines=lmdb,rocksdb`. */
export function librariesFor(args, env = process.env) {
  const texts = [...args, env.KVORUM_BACKEND ?? "", env.ETCD_BACKEND ?? ""];
  return texts.some((text) => /(^|[=,])rocksdb([,? ]|$)/.test(text)) ? { rocksdb: "needed" } : {};
}
