import { describeSeeds } from "./cluster/seeds.ts";

/**
 * The simulation of cluster.slow.test.ts, in a cluster that was made from another one with the same ids
 * and URLs. Members, stores and snapshots of that other history turn up, and volumes get lost.
 */
describeSeeds({
  name: "a simulated cluster beside another history",
  hasDamage: false,
  hasStrangers: true,
  seeds: 4,
  replayed: { path: "swapped store", sizes: [3] },
  paths: [
    "made by a restore",
    "made by a second restore",
    "made by --force-new-cluster",
    "made by a copy",
    "made anew",
    "stranger stopped: survivor",
    "stranger stopped: copy",
    "stranger stopped: emptied",
    "stranger stopped: odd restore",
    "swapped store",
    "misapplied put outvoted",
  ],
});
