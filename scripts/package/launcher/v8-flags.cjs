// The V8 flags that a server sets only once it runs, since they would slow down its start.

/** When a server writes its code cache. It can't wait for its exit, since a signal may kill it. */
const CACHE_AFTER_MS = 2_000;
/** An engine's threads have usually started by then. With changed flags they take twice as long. */
const THREADS_UP_MS = 700;
/** A later Node may lack these flags, and V8 prints an error for an unknown one. */
const HAS_MAGLEV_FLAGS = process.versions.node.startsWith("26.");

/**
 * @param {import("./start.cjs").Run} run
 * @param {boolean} isCached whether the command was compiled from its code cache
 */
function scheduleFlags(run, isCached) {
  if (run === "short") return;
  // This comes as early as possible, since reconnecting clients are a burst too.
  setTimeout(allocateAllYoung, isCached ? THREADS_UP_MS : CACHE_AFTER_MS).unref();
  // A member emits this event when its threads have started, just before the first requests.
  if (isCached) process.once("kvorum:serving", optimizeEarly);
  else setTimeout(optimizeEarly, CACHE_AFTER_MS).unref();
  process.once("kvorum:serving", () => freeCompilerMemory("at once"));
  setTimeout(freeCompilerMemory, CACHE_AFTER_MS, "at once").unref();
}

/**
 * Resets the heap flags, which the main thread has applied by now. Otherwise they would override the
 * smaller limits of each worker, and V8 would reject the code cache of Node's built-in modules.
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
 * @param {"at once" | "when idle"} when "when idle" is V8's default
 */
function freeCompilerMemory(when) {
  if (!HAS_MAGLEV_FLAGS) return;
  const prefix = when === "at once" ? "--no-" : "--";
  require("node:v8").setFlagsFromString(`${prefix}maglev-destroy-on-background`);
}

module.exports = { freeCompilerMemory, CACHE_AFTER_MS, scheduleFlags, takeBackHeapFlags };
