import { eventually, idOf, type TestCluster } from "./cluster.ts";
import type { ClusterMember } from "./cluster-member.ts";
import { DEADLINE_MS } from "./deadline.ts";
import { maintenance } from "./rpc.ts";

/**
 * The flag for a test that needs its leader to stay. By default, a leader that is starved for a
 * second is replaced, and a transfer that takes a second is given up.
 */
export const STEADY_LEADER = "--election-timeout=5000";

/** For a test's set-up: an election may come between the search for the leader and the transfer. */
export async function makeLeader(cluster: TestCluster, target: ClusterMember): Promise<void> {
  const targetID = await idOf(target);
  await eventually(`lead of ${target.name}`, DEADLINE_MS, async () => {
    const leader = await cluster.leader();
    if (leader === target) return true;
    await leader.rpc.call(maintenance.moveLeader, { targetID });
    return undefined;
  });
}
