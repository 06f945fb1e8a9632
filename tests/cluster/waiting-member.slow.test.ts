import { reservePort } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { kvorumOn, TestCluster } from "../support/cluster.ts";
import { ClusterMember } from "../support/cluster-member.ts";

/** What a member says of itself before it serves: to probes, to Prometheus and in its log. */

const UNPUBLISHED = "failed to publish local member to cluster through raft";

/** The first of two members, with a port for metrics; the second is not started. */
async function startAlone() {
  const cluster = await TestCluster.create({
    programs: Array(2).fill(kvorumOn("lmdb")),
    args: ["--election-timeout", "500"],
  });
  const url = `http://127.0.0.1:${await reservePort()}`;
  const { spec, rpc } = cluster.at(0);
  rpc.close();
  const member = new ClusterMember({ ...spec, args: [...spec.args, "--listen-metrics-urls", url] });
  cluster.members[0] = member;
  const bootstrap = { initialCluster: cluster.initialCluster, state: "new", token: "t" } as const;
  member.launch(bootstrap);
  const ask = async (path: string) => {
    const response = await fetch(url + path);
    return [response.status, await response.text()];
  };
  return { cluster, member, bootstrap, ask };
}

test("a member without a quorum is alive and not ready, and says why", async () => {
  const { cluster, member, bootstrap, ask } = await startAlone();
  try {
    await expect.poll(() => member.log).toContain("serving peer traffic");
    // All as etcd 3.7.5 responds, except that /readyz gives the reason in place of a time-out.
    expect(await ask("/livez")).toEqual([200, "ok\n"]);
    expect(await ask("/health?serializable=true")).toEqual([200, '{"health":"true","reason":""}']);
    expect(await ask("/health")).toEqual([503, '{"health":"false","reason":"RAFT NO LEADER"}\n']);
    expect(await ask("/metrics")).toEqual([
      200,
      expect.stringMatching(/^etcd_server_has_leader 0$/m),
    ]);
    expect(await ask("/readyz")).toEqual([
      503,
      expect.stringContaining("[-]linearizable_read failed: no leader is known"),
    ]);
    await expect.poll(() => member.log).toMatch(RegExp(`${UNPUBLISHED}.*no leader is`));
    expect(member.log).not.toContain("ready to serve client requests");

    cluster.at(1).launch(bootstrap);
    await member.serving();
    expect(await ask("/readyz")).toEqual([200, "ok\n"]);
  } finally {
    await cluster.stop("SIGKILL");
  }
}, 120_000);
