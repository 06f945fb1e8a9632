// Runs a command of the package with the code that V8 made of it at an earlier start, which spares
// half of what starting takes. From 22.1 on Node can do that itself (module.enableCompileCache), but
// not before.
const {
  constants,
  fstatSync,
  mkdirSync,
  openSync,
  readFileSync,
  readlinkSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
  writeSync,
} = require("node:fs");
const { createRequire, Module } = require("node:module");
const { dirname, join } = require("node:path");
const { Script } = require("node:vm");

/** By then a server has compiled what a start needs; a signal that ends it leaves no later moment. */
const KEEP_AFTER_MS = 2_000;
/** By then an engine's threads have usually started; under changed flags that takes twice as long. */
const THREADS_UP_MS = 700;
/** What a pipe that polls as writable takes without blocking. Source: PIPE_BUF in limits.h. */
const PIPE_BUF_BYTES = process.platform === "linux" ? 4_096 : 512;
/** The same for a terminal: the unit in which Linux allocates its buffers. */
const TERMINAL_BYTES = 256;
/** Linux and macOS have this number. Source: poll.h. */
const POLLOUT = 4;
/** The longest pause before a stream tries a stalled reader again. */
const RETRY_MS_MAX = 50;

/**
 * @param {string} name a file in commands/, whose name changes with its content
 * @param {"long" | "short"} run a server's, or one whose end tells what code it takes
 */
exports.start = (name, run) => {
  if (process.pid === 1) endAtSignals();
  if (run === "long") takeBackHeapFlags();
  for (const fd of [1, 2]) replaceStream(fd, run);
  const file = join(__dirname, "commands", name);
  const build = nodeBuild();
  const kept = join(__dirname, "cache", `${name}-${build}-${process.arch}`);
  const cachedData = build === undefined ? undefined : read(kept);
  const parameters = "exports, require, module, __filename, __dirname, importModule";
  // On the first line, so that the numbers of lines in errors and logs stay right.
  const code = wrapped(`(function (${parameters}) {`, readBundle(file), "\n})");
  const script = new Script(code, { filename: file, cachedData });
  const isKept = cachedData !== undefined && !script.cachedDataRejected;
  if (!isKept && build !== undefined) keepCode(script, kept, run);
  // After the code is kept: the next start would refuse code that was kept under other flags.
  setTimeout(collectBuffersYoung, KEEP_AFTER_MS).unref();
  // As early as possible, since the clients that return to a server are a burst too.
  if (run === "long") setTimeout(allocateAllYoung, isKept ? THREADS_UP_MS : KEEP_AFTER_MS).unref();
  // A member says when it serves: its threads have started, and the first requests are about to come.
  if (run === "long" && isKept) process.once("kvorum:serving", optimizeEarly);
  else if (run === "long") setTimeout(optimizeEarly, KEEP_AFTER_MS).unref();
  if (run === "long") {
    process.once("kvorum:serving", () => freeCompilerMemory("at once"));
    setTimeout(freeCompilerMemory, KEEP_AFTER_MS, "at once").unref();
  }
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
  if (!process.versions.node.startsWith("24.")) return;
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
  require("node:v8").setFlagsFromString("--no-allocation-site-pretenuring");
}

/**
 * Lets Maglev compile a function after 30 calls instead of 400 to 900, so that the first thousand
 * requests don't run in the interpreter. V8 prints an error for a flag that it lacks, and Maglev is
 * off in older versions. Source: TieringManager in V8.
 */
function optimizeEarly() {
  if (!process.versions.node.startsWith("24.")) return;
  // The launcher gives this flag where memory is scarce.
  if (process.execArgv.includes("--max-semi-space-size=1")) return;
  for (const flag of ["--invocation-count-for-maglev", "--minimum-invocations-after-ic-update"]) {
    if (process.execArgv.some((given) => given.replaceAll("_", "-").startsWith(flag))) continue;
    require("node:v8").setFlagsFromString(`${flag}=30`);
  }
}

/**
 * By default Maglev frees the memory of its finished jobs only when no other job waits. A member's
 * first load queues hundreds, which then held 40 to 60 MiB, and the C library kept that afterwards.
 * Source: MaglevConcurrentDispatcher in V8.
 * @param {"at once" | "when idle"} when the latter is V8's default
 */
function freeCompilerMemory(when) {
  if (!process.versions.node.startsWith("24.")) return;
  const prefix = when === "at once" ? "--no-" : "--";
  require("node:v8").setFlagsFromString(`${prefix}maglev-destroy-on-background`);
}

/**
 * Replaces `process.stdout` or `process.stderr` before anything touches it, which loading some of
 * Node's modules does. Node's own streams have two faults:
 *
 * - They set O_NONBLOCK on a pipe or socket, for all programs that share it. Those then lose output.
 * - They block on a terminal, so a server would hang after Ctrl-S or with a dead SSH connection.
 */
function replaceStream(fd, run) {
  if (process.platform === "win32") return;
  const stats = fstatSync(fd);
  const isTerminal = run === "long" && stats.isCharacterDevice() && require("node:tty").isatty(fd);
  if (!stats.isFIFO() && !stats.isSocket() && !isTerminal) return;
  const name = fd === 1 ? "stdout" : "stderr";
  const own = reopen(fd);
  let value;
  if (own === undefined) {
    const openNodeStream = Object.getOwnPropertyDescriptor(process, name).get;
    value = retryingStream(sharedWriter({ fd, run, isTerminal, openNodeStream }));
  } else if (isTerminal) {
    value = retryingStream((bytes) => writeSync(own, bytes));
  } else {
    value = new (require("node:net").Socket)({ fd: own, readable: false, writable: true });
    // The log gets a descriptor of its own: the stream closes `own` at an error, and another file
    // would get that number.
    const forLog = run === "long" ? reopen(fd) : undefined;
    if (forLog !== undefined) value.tryWrite = (bytes) => writeSync(forLog, bytes);
  }
  // A tool lends this descriptor to the programs that it runs.
  value.fd = fd;
  if (isTerminal) value.isTTY = true;
  Object.defineProperty(process, name, { value });
}

/**
 * Opens the pipe or terminal again, so that O_NONBLOCK is set for this process alone.
 * @returns undefined for a socket, another user's file, a pipe without a reader, or without /proc
 */
function reopen(fd) {
  const path = `/proc/self/fd/${fd}`;
  try {
    // Opening the master side of a terminal would create a new terminal.
    if (readlinkSync(path).endsWith("/ptmx")) return undefined;
    return openSync(path, constants.O_WRONLY | constants.O_NONBLOCK | constants.O_NOCTTY);
  } catch {
    return undefined;
  }
}

/**
 * A non-blocking write to a descriptor that has to stay blocking: it polls first. It can still
 * block if another writer takes the free space in between, until the reader has read some more.
 */
function sharedWriter({ fd, run, isTerminal, openNodeStream }) {
  // Most runs of a tool print little, and loading koffi would slow each of them down.
  let unpolledBytes = run === "short" ? PIPE_BUF_BYTES : 0;
  let isWritable;
  return (bytes) => {
    unpolledBytes -= bytes.length;
    if (unpolledBytes < 0) isWritable ??= loadPoll(fd, openNodeStream);
    if (isWritable?.() === false) throw Object.assign(new Error("EAGAIN"), { code: "EAGAIN" });
    return writeSync(fd, isTerminal ? terminalPart(bytes) : bytes.subarray(0, PIPE_BUF_BYTES));
  };
}

/**
 * What a terminal that polls as writable takes without blocking. Linux checks for space again at
 * each control character, such as a newline, so those go one by one.
 */
function terminalPart(bytes) {
  const part = bytes.subarray(0, TERMINAL_BYTES);
  const control = part.findIndex((byte) => byte < 0x20);
  return control < 0 ? part : part.subarray(0, Math.max(control, 1));
}

/** @returns a function that says whether a write would return at once, if only with an error */
function loadPoll(fd, openNodeStream) {
  try {
    const poll = require("koffi").load(null).func("int poll(void *, unsigned long, int)");
    // struct pollfd { int fd; short events; short revents; }
    const request = new Int16Array(4);
    new Int32Array(request.buffer)[0] = fd;
    request[2] = POLLOUT;
    return () => poll(request, 1, 0) > 0;
  } catch {
    // koffi is optional. Without it Node sets O_NONBLOCK after all, since a server must not hang.
    openNodeStream?.call(process);
    return () => true;
  }
}

/**
 * A stream that writes at once what the reader takes, and the rest later, as Node's does for a pipe.
 * @param tryWrite never waits: it returns the number of bytes written, or throws EAGAIN. The server's
 *   log finds it on the stream and calls it directly (observe/open-sinks.ts).
 */
function retryingStream(tryWrite) {
  const write = (bytes, done, pauseMs) => {
    let rest = bytes;
    try {
      while (rest.length > 0) rest = rest.subarray(tryWrite(rest));
    } catch (error) {
      if (error.code !== "EAGAIN") return done(error);
    }
    if (rest.length === 0) return done();
    const nextMs = rest.length < bytes.length ? 1 : Math.min(pauseMs + 1, RETRY_MS_MAX);
    setTimeout(write, nextMs, rest, done, nextMs);
  };
  const { Writable } = require("node:stream");
  const stream = new Writable({ write: (bytes, _encoding, done) => write(bytes, done, 0) });
  return Object.assign(stream, { tryWrite });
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
  // A loader reports that it found no binary, and puts the failure of each candidate in `cause`.
  let failure = error;
  for (let { cause } = error; cause instanceof Error; cause = cause.cause) {
    if (!cause.message.startsWith("Cannot find module")) failure = cause;
  }
  const [reason] = failure.message.split(/\. |\n/, 1);
  const text = `Node ${process.versions.node} can't load the library ${library}: ${reason}`;
  if (!/version `[^']+' not found/.test(reason)) refuse(text);
  process.stderr.write(`${text}. This system is too old for its binary: use a newer one\n`);
  process.exit(1);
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
    // The next start has V8's default, and would refuse code that was kept under another value.
    if (run === "long") freeCompilerMemory("when idle");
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
