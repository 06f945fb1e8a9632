// Runs a command of the package. Before that it sets V8's flags, replaces the standard streams,
// and loads the command's code cache.
const { readFileSync, writeSync } = require("node:fs");
const { createRequire, Module } = require("node:module");
const { dirname, join } = require("node:path");
const { compile } = require("./code-cache.cjs");
const { replaceStream } = require("./standard-streams.cjs");
const { scheduleFlags, takeBackHeapFlags } = require("./v8-flags.cjs");

/** @typedef {"long" | "short"} Run "long" for a server, "short" for a command-line tool */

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
  // The wrapper adds no line at the top, so that line numbers in errors and logs stay right.
  const code = wrapped(`(function (${parameters}) {`, readBundle(file), "\n})");
  const { script, isCached } = compile(code, file, run);
  // The flags change only once the cache is written, since V8 rejects one made under other flags.
  scheduleFlags(run, isCached);
  // Other files of the bundle require this one, so it is entered in Node's module cache.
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

/** In a container the command may be process 1, which gets only the signals that it handles. */
function endAtSignals() {
  for (const [signal, number] of Object.entries({ SIGINT: 2, SIGTERM: 15 })) {
    process.on(signal, () => {
      if (process.listenerCount(signal) === 1) process.exit(128 + number);
    });
  }
}

/**
 * Joins the parts as bytes, so that the source is held once, as a one-byte string. The file is ASCII.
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
 * Exits with one line of advice if the error comes from loading a library, and otherwise rethrows it.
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
