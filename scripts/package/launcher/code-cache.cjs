// Keeps the code that V8 made of a command for its next start, which spares half of what starting
// takes. Node's own cache (module.enableCompileCache) lacks the functions that a start goes on to call.
const { mkdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } = require("node:fs");
const { basename, dirname, join } = require("node:path");
const { Script } = require("node:vm");
const { freeCompilerMemory, KEEP_AFTER_MS } = require("./v8-flags.cjs");

/**
 * Compiles a command with the code that an earlier start kept, or else keeps its code later.
 * @param {string} code
 * @param {string} file
 * @param {import("./start.cjs").Run} run
 */
exports.compile = (code, file, run) => {
  const build = nodeBuild();
  const kept = join(__dirname, "cache", `${basename(file)}-${build}-${process.arch}`);
  const cachedData = build === undefined ? undefined : read(kept);
  const script = new Script(code, { filename: file, cachedData });
  const isKept = cachedData !== undefined && !script.cachedDataRejected;
  if (!isKept && build !== undefined) keepCode(script, kept, run);
  free(cachedData);
  return { script, isKept };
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
    // Not there yet, or not for this user.
    return undefined;
  }
}

/**
 * @param {Script} script
 * @param {string} file
 * @param {import("./start.cjs").Run} run
 */
function keepCode(script, file, run) {
  const keep = () => {
    process.off("exit", keep);
    clearTimeout(timer);
    // The next start has V8's default, and would refuse code that was kept under another value.
    if (run === "long") freeCompilerMemory("when idle");
    // Containers that share the package may all be process 1.
    const begun = `${file}.${process.pid}-${Math.random().toString(36).slice(2)}`;
    try {
      // Whoever can write here chooses the code that the next user runs, who may be root.
      mkdirSync(dirname(file), { recursive: true, mode: 0o755 });
      // V8 takes the code unchecked: a part that a power loss left out would crash every start.
      writeFileSync(begun, script.createCachedData(), { flush: true, mode: 0o644 });
      // Whoever starts meanwhile finds all of it or nothing.
      renameSync(begun, file);
    } catch {
      // The package belongs to somebody else, or the disk is full: it works without.
      removeIfPossible(begun);
    }
  };
  const timer = setTimeout(keep, KEEP_AFTER_MS).unref();
  // `kvorum --version` would keep too little for a start.
  if (run === "short") process.on("exit", keep);
}

/** @param {string} file */
function removeIfPossible(file) {
  try {
    rmSync(file);
  } catch {
    // It was never made, or is another user's.
  }
}

/**
 * Hands the memory to an object that dies young: else it would wait for the first full collection.
 * @param {Buffer<ArrayBuffer> | undefined} bytes
 */
function free(bytes) {
  const isOwn = bytes !== undefined && bytes.length === bytes.buffer.byteLength;
  if (isOwn) structuredClone(bytes.buffer, { transfer: [bytes.buffer] });
}
