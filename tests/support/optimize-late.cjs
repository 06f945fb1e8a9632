// A preload. A member has V8 optimize each function after 30 calls, unless it was given these flags.
// That takes a fifth of the CPU time of a member that lives for a few seconds, and gains it nothing.
process.execArgv.push(
  "--invocation-count-for-maglev=400",
  "--minimum-invocations-after-ic-update=500",
);
