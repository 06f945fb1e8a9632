import { join } from "node:path";
import { expect, onTestFinished } from "vitest";
import { findApiServer, startApiServer } from "../support/api-server.ts";
import { eventually } from "../support/cluster.ts";
import { HOSTS, Site, whyNoSite } from "../support/production-site.ts";
import { testUnless } from "../support/skip.ts";

const path = findApiServer();
const test = testUnless(
  path === undefined
    ? "no kube-apiserver on PATH and none named in KVORUM_TEST_KUBE_APISERVER"
    : whyNoSite(),
);

const MAPS = "/api/v1/namespaces/kube-public/configmaps";
const EVENTS = "/api/v1/namespaces/kube-public/events";
const KEYS = "/registry/configmaps/kube-public/";
const WITHIN_MS = 60_000;
const READ_FROM_CACHE =
  /^apiserver_watch_cache_consistent_read_total\{fallback="false".*"configmaps",success="true"/m;

/** Each object as "name@revision". */
function namesOf(list: string): string[] {
  const items: { metadata: Record<string, string> }[] = JSON.parse(list).items;
  return items.map(({ metadata }) => `${metadata.name}@${metadata.resourceVersion}`).sort();
}

/** The flags that the page gives an API server, with the user's folder where the page made it. */
function flagsOf(site: Site): string[] {
  const folder = join(site.directory, "cluster/kube-apiserver");
  const flags = site.page.apiServerFlags.trim().split("\n");
  return flags.map((flag) =>
    flag.includes("/etc/") ? flag.replace("/etc/kubernetes/kvorum", folder) : site.localize(flag),
  );
}

/** Each member's metrics. */
function metricsOf(site: Site): Promise<string[]> {
  const urls = HOSTS.map((_, i) => site.localize(`http://10.0.0.${i + 1}:2381/metrics`));
  return Promise.all(urls.map(async (url) => (await fetch(url)).text()));
}

test("on the production page's cluster, an API server keeps in step through compactions and kills", async () => {
  const site = await Site.install(["lmdb", "leveldb", "sqlite"]);
  const members = HOSTS.map((host) => site.start(host));
  await site.shell(site.page.users + site.page.apiServerUser);
  const api = await startApiServer(path!, [...flagsOf(site), "--etcd-compaction-interval=1s"]);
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
  const leader = await eventually("a leader", WITHIN_MS, async () => {
    const metrics = await metricsOf(site);
    return members[metrics.findIndex((text) => /^etcd_server_is_leader 1$/m.test(text))];
  });
  await leader.stop("SIGKILL");
  await create(20);
  await Promise.all(members.map(({ stop }) => stop("SIGKILL")));
  for (const host of HOSTS) site.start(host);
  await create(20);

  await site.ctl("root", "check cluster --voters 3 --wait 2m");
  const all = `get ${KEYS} --prefix --keys-only -w json`;
  const kvs: { key: string; mod_revision: number }[] = JSON.parse(await site.ctl("root", all)).kvs;
  const stored = kvs.map((kv) => `${atob(kv.key).slice(KEYS.length)}@${kv.mod_revision}`);
  expect(stored).toEqual(expect.arrayContaining(created));
  // It lists from its cache once a watch has told it of the store's progress. While that watch is
  // still reconnecting, it lists from the store.
  const listed = await eventually("a list from the cache", WITHIN_MS, async () => {
    const list = await api.ask("GET", MAPS);
    return READ_FROM_CACHE.test(await api.ask("GET", "/metrics")) ? list : undefined;
  });
  expect(namesOf(listed)).toEqual(stored.sort());
  // The store is far too small for the mode `space`, so this was the API server's compaction.
  const refusal = () => site.ctl("root", `${all} --rev 1`).then(() => "", String);
  await expect.poll(refusal).toContain("has been compacted");

  // An event has a lease, and counts for the limited prefix.
  const event = { metadata: { generateName: "e-" }, involvedObject: { namespace: "kube-public" } };
  await eventually("an event", WITHIN_MS, () => api.ask("POST", EVENTS, event));
  for (const metrics of await metricsOf(site))
    expect(metrics).not.toMatch(/^kvorum_limit_refusals_total\{.*\} [1-9]/m);
  await expect
    .poll(async () => (await metricsOf(site))[0])
    .toMatch(/^kvorum_limit_used\{.*"\/registry\/events\/".*\} [1-9]/m);

  // Another one fills its cache with a single response of 12 MB.
  const next = await startApiServer(path!, flagsOf(site));
  onTestFinished(() => next.stop());
  expect(namesOf(await next.ask("GET", `${MAPS}?resourceVersion=0`))).toEqual(stored);
}, 400_000);
