import { expect, onTestFinished } from "vitest";
import { findApiServer, startApiServer } from "../support/api-server.ts";
import { eventually, kvorumOn, TestCluster } from "../support/cluster.ts";
import { kv, range } from "../support/rpc.ts";
import { testUnless } from "../support/skip.ts";

const path = findApiServer();
const test = testUnless(
  path === undefined
    ? "no kube-apiserver on PATH and none named in KVORUM_TEST_KUBE_APISERVER"
    : undefined,
);

const MAPS = "/api/v1/namespaces/kube-public/configmaps";
const KEYS = "/registry/configmaps/kube-public/";
const WITHIN_MS = 60_000;
const READ_FROM_CACHE =
  /^apiserver_watch_cache_consistent_read_total\{fallback="false".*"configmaps",success="true"/m;

/** Each object as "name@revision". */
function namesOf(list: string): string[] {
  const items: { metadata: Record<string, string> }[] = JSON.parse(list).items;
  return items.map(({ metadata }) => `${metadata.name}@${metadata.resourceVersion}`).sort();
}

test("Kubernetes' API server keeps in step through compactions and kills", async () => {
  const cluster = await TestCluster.start({
    programs: ["lmdb", "leveldb", "sqlite"].map(kvorumOn),
    // Those of kubeadm.
    args: [
      ...["--feature-gates=InitialCorruptCheck=true", "--snapshot-count=10000"],
      "--watch-progress-notify-interval=5s",
    ],
  });
  onTestFinished(() => cluster.stop("SIGKILL"));
  const servers = cluster.members.map(({ clientUrl }) => clientUrl);
  const api = await startApiServer(path!, [
    `--etcd-servers=${servers.join(",")}`,
    "--etcd-compaction-interval=1s",
  ]);
  onTestFinished(() => api.stop());
  const created: string[] = [];
  // One that fails with its connection may have been made, so each try has a name of its own.
  const create = async (count: number) => {
    for (let i = 0; i < count; i++) {
      const map = { metadata: { generateName: "map-" }, data: { text: "x".repeat(200_000) } };
      const response = await eventually("an object", WITHIN_MS, () => api.ask("POST", MAPS, map));
      const { name, resourceVersion } = JSON.parse(response).metadata;
      created.push(`${name}@${resourceVersion}`);
    }
  };

  await create(20);
  const leader = await cluster.leader();
  await leader.stop("SIGKILL");
  await create(20);
  await cluster.stopProcesses("SIGKILL");
  await cluster.launchAll();
  await create(20);

  const all = { key: Buffer.from(KEYS), rangeEnd: Buffer.from(`${KEYS}~`), keysOnly: true };
  const { kvs } = await leader.rpc.call(kv.range, range(all));
  const stored = kvs.map(({ key, modRevision }) => `${key.subarray(KEYS.length)}@${modRevision}`);
  expect(stored).toEqual(expect.arrayContaining(created));
  // It lists from its cache once a watch has told it of the store's progress. While that watch is
  // still reconnecting, it lists from the store.
  const listed = await eventually("a list from the cache", WITHIN_MS, async () => {
    const list = await api.ask("GET", MAPS);
    return READ_FROM_CACHE.test(await api.ask("GET", "/metrics")) ? list : undefined;
  });
  expect(namesOf(listed)).toEqual(stored.sort());
  const first = range({ ...all, revision: 1 });
  const refusal = () => leader.rpc.call(kv.range, first).then(() => "", String);
  await expect.poll(refusal).toContain("has been compacted");

  // Another one fills its cache with a single response of 12 MB.
  const next = await startApiServer(path!, [`--etcd-servers=${servers.join(",")}`]);
  onTestFinished(() => next.stop());
  expect(namesOf(await next.ask("GET", `${MAPS}?resourceVersion=0`))).toEqual(stored);
}, 180_000);
