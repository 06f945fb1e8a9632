import { expect, onTestFinished, test } from "vitest";
import { findApiServer, startApiServer } from "../support/api-server.ts";
import { eventually, kvorumOn, TestCluster } from "../support/cluster.ts";
import { DEADLINE_MS } from "../support/deadline.ts";
import { EmbeddedCluster } from "../support/embedded-cluster.ts";
import { limitsFile } from "../support/limits-file.ts";
import { ctlAt } from "../support/on-call.ts";
import { testUnless } from "../support/skip.ts";

test("a prefix's count follows other members, a restart and a leader's snapshot", async () => {
  const cluster = await EmbeddedCluster.reserve(3);
  const { path } = limitsFile("prefixes:\n  /a/: { keys: 40 }");
  const start = (i: number) =>
    cluster.start(i, {
      flags: {
        "initial-cluster": cluster.initialCluster(),
        "snapshot-count": 5,
        "snapshot-catchup-entries": 5,
        // The first member has no limit, and all must still hold the same data.
        ...(i > 0 && { "limits-file": path }),
      },
    });
  const [free, limited, absent] = await Promise.all([start(0), start(1), start(2)]);
  const fill = async (from: number, to: number) => {
    for (let i = from; i < to; i++) await free.client.kv.put(`/a/${i}`, "v");
  };
  await fill(0, 10);
  await absent.stop();
  await fill(10, 45);
  const returned = await start(2);
  expect(cluster.logs[2]).toContain("applied snapshot");
  for (const { client } of [limited, returned]) {
    expect((await client.kv.get("/a/", { prefix: true })).count).toBe(45);
    await expect(client.kv.put("/a/new", "v")).rejects.toThrow("40 keys: 45 are in use");
  }
  // A member that has yet to apply the deletion refuses nothing.
  await free.client.kv.delete("/a/1", { prefix: true });
  await returned.client.kv.put("/a/new", "v");
  await fill(10, 20);
  await limited.stop();
  const { client } = await start(1);
  await expect(client.kv.put("/a/more", "v")).rejects.toThrow("40 keys: 45 are in use");
  expect(cluster.faults).toEqual([]);
});

test("in a cluster, reads that start together keep to the rate, and a new lock can be unlocked", async () => {
  const cluster = await EmbeddedCluster.reserve(3);
  const { path } = limitsFile(
    'clients:\n  "*": { writes-per-second: 0.001, read-bytes-per-second: 2kB }',
  );
  const flags = { "initial-cluster": cluster.initialCluster() };
  const [free, ...limited] = await Promise.all(
    [0, 1, 2].map((i) =>
      cluster.start(i, { flags: { ...flags, ...(i > 0 && { "limits-file": path }) } }),
    ),
  );
  await free!.client.kv.put("k/1", "x".repeat(500_000));
  for (const [i, { client }] of limited.entries()) {
    for (let gets = 0; gets < 10; gets++) await client.kv.get("small");
    const read = () => (i === 0 ? client.kv.get("k/1") : client.kv.get("k/", { prefix: true }));
    const outcomes = await Promise.allSettled([read(), read(), read()]);
    expect(outcomes.map(({ status }) => status)).toEqual(["fulfilled", "rejected", "rejected"]);
  }
  // The member may not have applied the lock yet.
  const { ID } = await free!.client.lease.grant(600);
  for (const { client } of limited) await client.kv.put("debt", "");
  for (let i = 0; i < 10; i++) {
    await free!.client.kv.put("lock", "", { lease: ID });
    expect((await limited[i % 2]!.client.kv.delete("lock")).deleted).toBe(1);
  }
});

const apiServer = findApiServer();
const NAMESPACE = "/api/v1/namespaces/kube-public";

testUnless(
  apiServer === undefined
    ? "no kube-apiserver on PATH and none named in KVORUM_TEST_KUBE_APISERVER"
    : undefined,
)(
  "a flood of Kubernetes' events is refused, while pods are created and no alarm is raised",
  async () => {
    const { path, write } = limitsFile("prefixes:\n  /registry/events/: { bytes: 1MB }");
    const cluster = await TestCluster.start({
      programs: [kvorumOn("lmdb")],
      args: [`--limits-file=${path}`, "--quota-backend-bytes=12000000"],
    });
    onTestFinished(() => cluster.stop("SIGKILL"));
    const { clientUrl, endpoint } = cluster.at(0);
    const api = await startApiServer(apiServer!, [
      `--etcd-servers=${clientUrl}`,
      // No controller creates the service account of a pod here.
      "--disable-admission-plugins=ServiceAccount",
    ]);
    onTestFinished(() => api.stop());
    await eventually("the namespace", DEADLINE_MS, () => api.ask("GET", NAMESPACE));
    const eventOf = (name: string, count = 1) => ({
      metadata: { name },
      involvedObject: { kind: "Pod", namespace: "kube-public", name: "web" },
      message: "x".repeat(100_000),
      count,
    });
    const pod = {
      metadata: { generateName: "web-" },
      spec: { nodeName: "node", containers: [{ name: "web", image: "web" }] },
    };
    const post = (name: string) => api.ask("POST", `${NAMESPACE}/events`, eventOf(name));

    // All of the flood would take twice the quota.
    const created: string[] = [];
    const refusals: string[] = [];
    for (let round = 0; round < 24; round++) {
      const names = Array.from({ length: 10 }, (_, i) => `event-${round}-${i}`);
      const flood = names.map((name) =>
        post(name).then(
          () => created.push(name),
          (error) => refusals.push(`${error}`),
        ),
      );
      await Promise.all([...flood, api.ask("POST", `${NAMESPACE}/pods`, pod)]);
    }
    expect(created).toHaveLength(9);
    const text = '/registry/events/\\" has a limit of 1000000 bytes';
    expect(refusals.filter((refusal) => !refusal.includes(text))).toEqual([]);
    expect(JSON.parse(await api.ask("GET", `${NAMESPACE}/pods`)).items).toHaveLength(24);
    const ctl = ctlAt(endpoint);
    expect(await ctl.text(["alarm", "list"])).toMatchObject({ code: 0, out: "" });
    const { out } = await ctl.text(["du", "/registry/"]);
    expect(out).toMatch(/^ 90% +90\d kB +1\.0 MB +\/registry\/events\/$/m);
    await api.ask("PUT", `${NAMESPACE}/events/${created[0]}`, eventOf(created[0]!, 2));
    await api.ask("DELETE", `${NAMESPACE}/events/${created[0]}`);
    await post("later");

    // The API server marks a pod on a node before it deletes it.
    write("prefixes:\n  /registry/pods/: { bytes: 1kB }");
    const create = () => api.ask("POST", `${NAMESPACE}/pods`, pod).catch(String);
    await expect.poll(create, { timeout: DEADLINE_MS }).toContain("has a limit of 1000 bytes");
    const [{ metadata }] = JSON.parse(await api.ask("GET", `${NAMESPACE}/pods`)).items;
    const marked = await api.ask("DELETE", `${NAMESPACE}/pods/${metadata.name}`);
    expect(marked).toContain("deletionTimestamp");

    write('clients:\n  "*": { read-bytes-per-second: 1 }');
    const read = () => api.ask("GET", `${NAMESPACE}/events/later`).catch(String);
    await expect.poll(read, { timeout: DEADLINE_MS }).toContain("too many requests");
    for (const probe of ["/livez/etcd", "/readyz/etcd-readiness"])
      expect(await api.ask("GET", probe)).toBe("ok");
  },
  300_000,
);
