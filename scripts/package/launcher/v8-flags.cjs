// The flags of V8 that a command sets while it runs, since they would slow its start down.

/** By then a server has compiled what a start needs; a signal that ends it leaves no later moment. */
const KEEP_AFTER_MS = 2_000;
/** By then an engine's threads have usually started; under changed flags that takes twice as long. */
const THREADS_UP_MS = 700;
/** V8 prints an error for a flag that it lacks, as that of a later Node may. */
const HAS_MAGLEV_FLAGS = process.versions.node.startsWith("26.");

/**
 * @param {import("./start.cjs").Run} run
 * @param {boolean} isKept whether an earlier start has kept the command's code
 */
function scheduleFlags(run, isKept) {
  if (run === "short") return;
  // As early as possible, since the clients that return to a server are a burst too.
  setTimeout(allocateAllYoung, isKept ? THREADS_UP_MS : KEEP_AFTER_MS).unref();
  // A member says when it serves: its threads have started, and the first requests are about to come.
  if (isKept) process.once("kvorum:serving", optimizeEarly);
  else setTimeout(optimizeEarly, KEEP_AFTER_MS).unref();
  process.once("kvorum:serving", () => freeCompilerMemory("at once"));
  setTimeout(freeCompilerMemory, KEEP_AFTER_MS, "at once").unref();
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
 * Once most objects of one literal have survived a collection, as in a burst of writes, V8 allocates
 * all later ones in the old generation. From then on only full collections would free the values
 * that they refer to. Source: PretenuringHandler in V8.
 */
function allocateAllYoung() {
  require("node:v8").setFlagsFromString("--no-allocation-site-pretenuring");
}

/**
 * Lets Maglev compile a function after 30 calls instead of 400 to 900, so that the first thousand
 * requests don't run in the interpreter. Source: TieringManager in V8.
 */
function optimizeEarly() {
  if (!HAS_MAGLEV_FLAGS) return;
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
  if (!HAS_MAGLEV_FLAGS) return;
  const prefix = when === "at once" ? "--no-" : "--";
  require("node:v8").setFlagsFromString(`${prefix}maglev-destroy-on-background`);
}

module.exports = { freeCompilerMemory, KEEP_AFTER_MS, scheduleFlags, takeBackHeapFlags };
