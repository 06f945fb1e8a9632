import { describeSeeds } from "./cluster/seeds.ts";

/**
 * Three and five whole members in one process, on a simulated clock, disks and network, under
 * crashes, partitions, lost and repeated messages and membership changes. Requests must be
 * linearizable, watches complete and in agreement, and the members' hashes equal in the end. No
 * lease may end before the time that a renewal has promised.
 */
describeSeeds({
  name: "a simulated cluster",
  hasDamage: false,
  seeds: 4,
  preferredSeeds: [3, 4, 5, 7, 8, 11],
  replayed: { path: "snapshot installed", sizes: [3, 5] },
  paths: [
    "read",
    "write",
    "crash",
    "partition",
    "rejecting partition",
    "lease renewed by a deposed leader",
    "lease expired",
    "stream broken",
    "message repeated",
    "re-proposal",
    "proposal resent on a new stream",
    "hand-over",
    "leader moved",
    "snapshot received as records",
    "snapshot received as database",
    "snapshot installed",
    "snapshot interrupted",
    'crash after "applying snapshot"',
    "watch compacted",
    "member added",
    "learner promoted",
    "member removed",
  ],
});
