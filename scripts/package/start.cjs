// Runs a command of the package with the code that V8 made of it at an earlier start, which spares
// half of what starting takes. From 22.1 on Node can do that itself (module.enableCompileCache), but
// not before.
const {
  constants,
  fstatSync,
  mkdirSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} = require("node:fs");
const { createRequire, Module } = require("node:module");
const { dirname, join } = require("node:path");
const { Script } = require("node:vm");

/** By then a server has compiled what a start needs; a signal that ends it leaves no later moment. */
const KEEP_AFTER_MS = 2_000;
/** By then an engine's threads have usually started; under changed flags that takes twice as long. */
const THREADS_UP_MS = 700;

/**
 * @param {string} name a file in commands/, whose name changes with its content
 * @param {"long" | "short"} run a server's, or one whose end tells what code it takes
 */
exports.start = (name, run) => {
  if (process.pid === 1) endAtSignals();
  if (run === "long") takeBackHeapFlags();
  for (const fd of [1, 2]) useOwnPipe(fd, run);
  const file = join(__dirname, "commands", name);
  const kept = join(__dirname, "cache", `${name}-${process.version}-${process.arch}`);
  const cachedData = read(kept);
  const parameters = "exports, require, module, __filename, __dirname, importModule";
  // On the first line, so that the numbers of lines in errors and logs stay right.
  const code = wrapped(`(function (${parameters}) {`, readBundle(file), "\n})");
  const script = new Script(code, { filename: file, cachedData });
  const isKept = cachedData !== undefined && !script.cachedDataRejected;
  if (!isKept) keepCode(script, kept, run);
  // After the code is kept: the next start would refuse code that was kept under other flags.
  setTimeout(collectBuffersYoung, KEEP_AFTER_MS).unref();
  // As early as possible, since the clients that return to a server are a burst too.
  if (run === "long") setTimeout(allocateAllYoung, isKept ? THREADS_UP_MS : KEEP_AFTER_MS).unref();
  free(cachedData);
  // Known to Node as if it had loaded it: other files of the bundle require it.
  const module = new Module(file);
  module.filename = file;
  require.cache[file] = module;
  const importModule = (specifier) => import(specifier);
  const execute = script.runInThisContext();
  try {
    execute(module.exports, createRequire(file), module, file, dirname(file), importModule);
  } catch (error) {
    refuseWithout(error);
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
 * The event loop's heap has its sizes by now. While the flags stand, they would override the smaller
 * ones of each thread, and V8 would refuse the compiled code that Node brings for its own modules.
 */
function takeBackHeapFlags() {
  for (const argument of process.execArgv) {
    const [flag] = /^--(max-semi-space|initial-old-space)-size=/.exec(argument) ?? [];
    if (flag !== undefined) require("node:v8").setFlagsFromString(`${flag}0`);
  }
}

/**
 * Up to Node 23, 32 MB of new buffers start a collection of the young generation. Node 24 waits for
 * 128 MB, so a full collection comes first: several a second with large values, in each thread.
 * This flag brings the old bound back; later versions have none.
 * Source: Heap::AllocateExternalBackingStore in V8.
 */
function collectBuffersYoung() {
  const { node, bun, deno } = process.versions;
  if (!node.startsWith("24.") || (bun ?? deno) !== undefined) return;
  const flag = "--scavenger-max-new-space-capacity-mb";
  if (process.execArgv.some((given) => given.replaceAll("_", "-").startsWith(flag))) return;
  require("node:v8").setFlagsFromString(`${flag}=8`);
}

/**
 * Once most objects of one literal have survived a collection, as in a burst of writes, V8 allocates
 * all later ones in the old generation. From then on only full collections would free the values
 * that they refer to. Source: PretenuringHandler in V8.
 */
function allocateAllYoung() {
  const { bun, deno } = process.versions;
  if ((bun ?? deno) !== undefined) return;
  require("node:v8").setFlagsFromString("--no-allocation-site-pretenuring");
}

/**
 * Node makes a pipe that it may write to non-blocking, for all who share the descriptor: beside a
 * command in the background the other programs of a script would lose output. So on Linux the pipe is
 * opened a second time; here, since loading some of Node's modules is enough to touch it.
 */
function useOwnPipe(fd, run) {
  const open = () => openSync(`/proc/self/fd/${fd}`, constants.O_WRONLY | constants.O_NONBLOCK);
  let own;
  let shown;
  // Deno's sockets take no such descriptor.
  if (process.platform !== "linux" || process.versions.deno !== undefined) return;
  try {
    if (!fstatSync(fd).isFIFO()) return;
    own = open();
    // A tool lends its descriptor to other programs. A server logs to it: that one must not block,
    // nor be the stream's, which is closed at an error, and whose number another file would get.
    shown = run === "long" ? open() : fd;
  } catch {
    // Another user's pipe, one without a reader, or no /proc: Node's own stream does it.
    return;
  }
  const { Socket } = require("node:net");
  const value = new Socket({ fd: own, readable: false, writable: true });
  value.fd = shown;
  Object.defineProperty(process, fd === 1 ? "stdout" : "stderr", { value });
}

/** The file is in ASCII. Joined as bytes, it becomes one string of a byte a letter, and no second one. */
function wrapped(head, source, tail) {
  return Buffer.concat([Buffer.from(head), source, Buffer.from(tail)]).toString("latin1");
}

/** Hands the memory to an object that dies young: else it would wait for the first full collection. */
function free(bytes) {
  const isOwn = bytes !== undefined && bytes.length === bytes.buffer.byteLength;
  if (isOwn) structuredClone(bytes.buffer, { transfer: [bytes.buffer] });
}

function readBundle(file) {
  try {
    return readFileSync(file);
  } catch (error) {
    refuse(error.message);
  }
}

/** Libraries with native parts throw where they are loaded when theirs is not there. */
function refuseWithout(error) {
  const [, library] = /\/node_modules\/((?:@[^/]+\/)?[^/]+)\//.exec(error.stack ?? "") ?? [];
  if (library === undefined || library === "kvorum") throw error;
  const [reason] = error.message.split(/\. |\n/, 1);
  refuse(`Node ${process.versions.node} can't load the library ${library}: ${reason}`);
}

function refuse(reason) {
  const { platform, arch } = process;
  process.stderr.write(
    `the package kvorum is not whole for ${platform}-${arch}: ${reason}. Install it again on this ` +
      'machine, with "npm install --include=optional", or unpack its archive again\n',
  );
  process.exit(1);
}

function read(file) {
  try {
    return readFileSync(file);
  } catch {
    // Not there yet, or not for this user.
    return undefined;
  }
}

function keepCode(script, file, run) {
  const keep = () => {
    process.off("exit", keep);
    clearTimeout(timer);
    // Containers that share the package may all be process 1.
    const begun = `${file}.${process.pid}-${Math.random().toString(36).slice(2)}`;
    try {
      mkdirSync(dirname(file), { recursive: true });
      // V8 takes the code unchecked: a part that a power loss left out would crash every start.
      writeFileSync(begun, script.createCachedData(), { flush: true });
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

function removeIfPossible(file) {
  try {
    rmSync(file);
  } catch {
    // It was never made, or is another user's.
  }
}
