// A planted slowdown, to calibrate the bench: ../README.md has the command. Preloaded into every
// process, it slows the members that have `--backend lmdb?values=plain`, which is the same engine as
// `lmdb`. Their event loop wastes a share of its busy time, so the rates that it limits fall by
// about that share.
const WASTE = Number(process.env.WASTE ?? 0.15);
/** A longer gap between two ticks was a suspension, not work. */
const WORK_MS_MAX = 50;

if (["lmdb?values=plain", "--listen-client-urls"].every((word) => process.argv.includes(word))) {
  let activeMs = performance.eventLoopUtilization().active;
  setInterval(() => {
    const workMs = Math.min(WORK_MS_MAX, performance.eventLoopUtilization().active - activeMs);
    const untilMs = performance.now() + (workMs * WASTE) / (1 - WASTE);
    while (performance.now() < untilMs);
    activeMs = performance.eventLoopUtilization().active;
  }, 1).unref();
}
