// Runs a command of the package. Before that it sets V8's flags, replaces the standard streams,
// and looks for the code that V8 made of the command at an earlier start.
const { readFileSync, writeSync } = require("node:fs");
const { createRequire, Module } = require("node:module");
const { dirname, join } = require("node:path");
const { compile } = require("./code-cache.cjs");
const { replaceStream } = require("./standard-streams.cjs");
const { scheduleFlags, takeBackHeapFlags } = require("./v8-flags.cjs");

/** @typedef {"long" | "short"} Run a server's, or one whose end tells what code it takes */

/**
 * @param {string} name a file in commands/, whose name changes with its content
 * @param {Run} run
 */
exports.start = (name, run) => {
  if (process.pid === 1) endAtSignals();
  if (run === "long") takeBackHeapFlags();
  for (const fd of [1, 2]) replaceStream(fd, run);
  const file = join(__dirname, "commands", name);
  const parameters = "exports, require, module, __filename, __dirname, importModule";
  // On the first line, so that the numbers of lines in errors and logs stay right.
  const code = wrapped(`(function (${parameters}) {`, readBundle(file), "\n})");
  const { script, isKept } = compile(code, file, run);
  // After the code is kept: the next start would refuse code that was kept under other flags.
  scheduleFlags(run, isKept);
  // Known to Node as if it had loaded it: other files of the bundle require it.
  const module = new Module(file);
  module.filename = file;
  require.cache[file] = module;
  const importModule = (/** @type {string} */ specifier) => import(specifier);
  const execute = script.runInThisContext();
  try {
    // A server's standard streams may need koffi, so the server could not report its absence.
    if (run === "long") require("koffi");
    execute(module.exports, createRequire(file), module, file, dirname(file), importModule);
  } catch (error) {
    refuseWithout(/** @type {Error} */ (error));
  }
  module.loaded = true;
};

/** The kernel drops a signal that process 1, as that of a container, does not handle. */
function endAtSignals() {
  for (const [signal, number] of Object.entries({ SIGINT: 2, SIGTERM: 15 })) {
    process.on(signal, () => {
      if (process.listenerCount(signal) === 1) process.exit(128 + number);
    });
  }
}

/**
 * The file is in ASCII. Joined as bytes, it becomes one string of a byte a letter, and no second one.
 * @param {string} head
 * @param {Buffer} source
 * @param {string} tail
 */
function wrapped(head, source, tail) {
  return Buffer.concat([Buffer.from(head), source, Buffer.from(tail)]).toString("latin1");
}

/** @param {string} file */
function readBundle(file) {
  try {
    return readFileSync(file);
  } catch (error) {
    refuse(/** @type {Error} */ (error).message);
  }
}

/**
 * Libraries with native parts throw where they are loaded when theirs is not there.
 * @param {Error} error
 */
function refuseWithout(error) {
  const [, library] =
    /^Cannot find module '([^'./][^']*)'/.exec(error.message) ??
    /\/node_modules\/((?:@[^/]+\/)?[^/]+)\//.exec(error.stack ?? "") ??
    [];
  if (library === undefined || library === "kvorum") throw error;
  // A loader reports that it found no binary, and puts the failure of each candidate in `cause`.
  let failure = error;
  for (let { cause } = error; cause instanceof Error; cause = cause.cause) {
    if (!cause.message.startsWith("Cannot find module")) failure = cause;
  }
  const [reason = ""] = failure.message.split(/\. |\n/, 1);
  const text = `Node ${process.versions.node} can't load the library ${library}: ${reason}`;
  if (!/version `[^']+' not found/.test(reason)) refuse(text);
  writeSync(2, `${text}. This system is too old for its binary: use a newer one\n`);
  process.exit(1);
}

/**
 * @param {string} reason
 * @returns {never}
 */
function refuse(reason) {
  const { platform, arch } = process;
  writeSync(
    2,
    `the package kvorum is not whole for ${platform}-${arch}: ${reason}. Install it again on this ` +
      'machine, with "npm install --include=optional", or unpack its archive again\n',
  );
  process.exit(1);
}
