import { describeSeeds } from "./cluster/seeds.ts";

/**
 * The simulation of cluster.slow.test.ts, with damage to the stores of all members but one, crashes
 * inside their repairs, and donors of another history. In the end every store must be intact.
 */
describeSeeds({
  name: "a simulated cluster with damaged stores",
  hasDamage: true,
  seeds: 4,
  preferredSeeds: [66, 55, 218, 235, 50, 56, 76],
  replayed: { path: "store within the log", sizes: [3] },
  paths: [
    "corrupt record",
    "corrupt record while running",
    "lost record",
    "lost record while running",
    "forgotten operation while running",
    "deleted directory",
    "emptied store",
    "rollback repaired",
    "rollback replayed from the WAL",
    "deleted snapshot",
    "store lost after a vote",
    "exit on corruption",
    "exit for a repair",
    "rebuilt from its own WAL",
    "store within the log",
    "store beyond the log",
    "store at odds with the log's tail",
    "store older than the log",
    "two of three repaired at once",
    "repair resumed from a marked store",
    "crash in a repair (drop)",
    "crash in a repair (tear)",
    "crash in a repair (keep)",
    'crash after "sending the store for a repair"',
    "donor found its store damaged",
    "other history refused",
  ],
});
