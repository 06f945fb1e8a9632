import { runJoinSeed } from "./cluster/run-join-seed.ts";
import { describeSeeds } from "./cluster/seeds.ts";

/**
 * Clusters whose members have only --join, under kills, partitions, lost disks, several joiners at
 * once and an operator's changes. cluster/join-rules.ts has the rules; the checks of cluster.slow.test.ts
 * apply as well.
 */
describeSeeds({
  name: "a simulated cluster with --join",
  run: runJoinSeed,
  hasDamage: false,
  seeds: 4,
  preferredSeeds: [4, 3, 6, 10, 14],
  replayed: { path: "replacement", sizes: [3] },
  paths: [
    "founding",
    "founded anew",
    "replacement",
    "promotion",
    "several joiners at once",
    "joiner loses its disk",
    "operator adds a learner",
    "operator adds a voter",
    'crash after "replacing a member that has lost its data"',
    'crash after "joining a cluster"',
    "waits without a quorum",
    "all have joined",
  ],
});
