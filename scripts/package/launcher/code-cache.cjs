// Saves V8's compiled code of a command in cache/, beside the code that it is made of.
//
// Rejected: module.enableCompileCache. It lacks the functions that are compiled at their first call,
// so a member's start took 12 % more CPU time than with this cache, 20 % on its main thread.
const { mkdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } = require("node:fs");
const { basename, dirname, join } = require("node:path");
const { Script } = require("node:vm");
const { freeCompilerMemory, CACHE_AFTER_MS } = require("./v8-flags.cjs");

/**
 * Compiles a command with its code cache. If there is no valid one, it is written later.
 * @param {string} code
 * @param {string} file
 * @param {import("./start.cjs").Run} run
 */
exports.compile = (code, file, run) => {
  const build = nodeBuild();
  const cacheFile = join(__dirname, "cache", `${basename(file)}-${build}-${process.arch}`);
  const cachedData = build === undefined ? undefined : read(cacheFile);
  const script = new Script(code, { filename: file, cachedData });
  const isCached = cachedData !== undefined && !script.cachedDataRejected;
  if (!isCached && build !== undefined) saveLater(script, cacheFile, run);
  free(cachedData);
  return { script, isCached };
};

/**
 * Identifies this build of Node. V8 checks only its version and flags, and crashes on the code of a
 * build with other patches, such as a distribution's (nodejs/node#62781). The time is in whole
 * seconds, which is what the release archive preserves.
 */
function nodeBuild() {
  // /proc has the file that runs, even if an upgrade has just replaced it.
  for (const path of ["/proc/self/exe", process.execPath]) {
    try {
      const { size, mtimeMs } = statSync(path);
      return `${process.version}-${size}-${Math.floor(mtimeMs / 1_000)}`;
    } catch {
      // No /proc, or the executable is gone.
    }
  }
  return undefined;
}

/** @param {string} file */
function read(file) {
  try {
    return readFileSync(file);
  } catch {
    // It doesn't exist yet, or this user may not read it.
    return undefined;
  }
}

/**
 * @param {Script} script
 * @param {string} file
 * @param {import("./start.cjs").Run} run
 */
function saveLater(script, file, run) {
  const save = () => {
    process.off("exit", save);
    clearTimeout(timer);
    // The next start has V8's default, and would reject a cache made under another value.
    if (run === "long") freeCompilerMemory("when idle");
    // Containers that share the package may all be process 1.
    const temporary = `${file}.${process.pid}-${Math.random().toString(36).slice(2)}`;
    try {
      // Whoever can write here chooses the code that the next user runs, who may be root.
      mkdirSync(dirname(file), { recursive: true, mode: 0o755 });
      // V8 doesn't verify the file, so one that a power loss has torn would crash every start.
      writeFileSync(temporary, script.createCachedData(), { flush: true, mode: 0o644 });
      // A concurrent start finds either the whole file or none.
      renameSync(temporary, file);
    } catch {
      // The package is read-only for this user, or the disk is full. The cache is optional.
      removeIfPossible(temporary);
    }
  };
  const timer = setTimeout(save, CACHE_AFTER_MS).unref();
  // `kvorum --version` exits before it has compiled what a server needs, so only tools save at exit.
  if (run === "short") process.on("exit", save);
}

/** @param {string} file */
function removeIfPossible(file) {
  try {
    rmSync(file);
  } catch {
    // The file was never created, or belongs to another user.
  }
}

/**
 * Moves the memory to a short-lived object. Otherwise only a full collection would free it.
 * @param {Buffer<ArrayBuffer> | undefined} bytes
 */
function free(bytes) {
  const isOwn = bytes !== undefined && bytes.length === bytes.buffer.byteLength;
  if (isOwn) structuredClone(bytes.buffer, { transfer: [bytes.buffer] });
}
