import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { Client } from "@kvorum/client";
import { expect, test } from "vitest";
import { kvorumctl } from "../../packages/ctl/src/ctl/kvorumctl-tool.ts";
import { run } from "../../packages/ctl/src/test-support.ts";
import { kvorumutl } from "../../packages/ctl/src/utl/kvorumutl-tool.ts";
import { useSmallSegments } from "../../packages/server/src/data-dir/testing/small-segments.ts";
import { startEmbedded } from "../../packages/server/src/embed.ts";
import { clusterId as clusterIdOf } from "../../packages/server/src/shared/cluster/ids.ts";
import { backupMetrics } from "../support/backup.ts";

/** A restore raises the revision beyond what any client has seen, unless its flags say otherwise. */

useSmallSegments();

const BUMP = 1_000_000_000;
const newPath = () => join(scratchDirectory("bump"), "new");

async function served<Result>(
  dataDir: string,
  work: (client: Client, endpoint: string) => Promise<Result>,
  flags: Record<string, string> = {},
): Promise<Result> {
  const server = await startEmbedded({ dataDir, flags });
  const client = new Client({ endpoints: server.endpoints });
  try {
    return await work(client, server.endpoints[0]!);
  } finally {
    await client.close();
    await server.stop();
  }
}

/** The revision, the cluster id, and the key's value at revision 2 or why it can't be read. */
function stateOf(dataDir: string) {
  return served(dataDir, async ({ kv }) => {
    const { revision, clusterId } = (await kv.get("k")).header;
    const old = await kv.get("k", { revision: 2 }).then(
      ({ kvs }) => String(kvs[0]!.value),
      ({ refusal }) => refusal,
    );
    return { revision, clusterId, old };
  });
}

async function restored(words: string[], tool: Parameters<typeof run>[0] = kvorumutl) {
  const dataDir = newPath();
  const { code, out, err } = await run(tool, [...words, "--data-dir", dataDir]);
  expect(code, err).toBe(0);
  return { dataDir, printed: out + err, ...(await stateOf(dataDir)) };
}

test("only a restore without flags jumps, and changes the cluster id", async () => {
  const file = newPath();
  await served(newPath(), async ({ kv }, endpoint) => {
    for (const value of ["old", "new"]) await kv.put("k", value);
    await run(kvorumctl, [
      `--endpoints=${endpoint}`,
      "--dial-timeout=60s",
      "snapshot",
      "save",
      file,
    ]);
  });
  const words = ["snapshot", "restore", file];
  // Source: etcdutl 3.7.5, with its default name, URL and token.
  const clusterId = 0xcdf818194e3a8c32n;
  for (const flag of ["--bump-revision=0", "--mark-compacted=false"])
    expect(await restored([...words, flag])).toMatchObject({ revision: 3, old: "old", clusterId });
  const bumped = { revision: BUMP + 3, old: "compacted" };
  const explicit = await restored([...words, `--bump-revision=${BUMP}`, "--mark-compacted"]);
  expect(explicit).toMatchObject({ ...bumped, clusterId });

  const implicit = await restored(words);
  expect(implicit.old).toBe("compacted");
  expect(implicit.revision).toBeGreaterThan(BUMP + 3);
  // The second is the id that Kvorum 0.5.0 gives.
  expect([clusterId, clusterIdOf([0x8e9e05c52164694dn, 1_000_000_000n])]).not.toContain(
    implicit.clusterId,
  );
  const second = await restored(words, kvorumctl);
  expect(second).toMatchObject({ old: "compacted", clusterId: implicit.clusterId });
  expect(second.revision).toBeGreaterThan(implicit.revision);

  // The jump shows in a snapshot before the next write, and is not repeated by a start.
  const next = newPath();
  await run(kvorumutl, ["snapshot", "save", next, "--data-dir", second.dataDir]);
  const status = await run(kvorumutl, ["snapshot", "status", next, "-w", "json"]);
  expect(JSON.parse(status.out).revision).toBe(second.revision);
  expect((await stateOf(second.dataDir)).revision).toBe(second.revision);
  const kept = await restored(["snapshot", "restore", next, "--bump-revision=0"]);
  expect(kept.revision).toBe(second.revision);

  const pending = newPath();
  await run(kvorumutl, [...words, "--data-dir", pending]);
  for (const verb of [
    ["snapshot", "save", newPath()],
    ["convert", "--backend=etcd"],
  ]) {
    const { code, err } = await run(kvorumutl, [...verb, "--data-dir", pending]);
    expect([code, err]).toEqual([1, expect.stringContaining("only from its first leader")]);
  }
  await run(kvorumutl, ["convert", "--backend=sqlite", "--data-dir", pending]);
  expect((await stateOf(pending)).revision).toBeGreaterThan(second.revision);
}, 240_000);

test("a sole member records its peer URL in a new history, or in place of the default", async () => {
  const file = newPath();
  const url = (port: number) => `http://127.0.0.1:${port}`;
  const at = (port: number) => ({ "initial-advertise-peer-urls": url(port) });
  const recorded = (dataDir: string, flags = {}) =>
    served(
      dataDir,
      async ({ cluster }) => (await cluster.memberList()).members[0]!.peerURLs[0],
      flags,
    );
  const first = newPath();
  expect(await recorded(first)).toBe(url(0));
  expect(await recorded(first, at(1))).toBe(url(1));
  expect(await recorded(first, at(2)), "as after a member update").toBe(url(1));
  expect(await recorded(first, { ...at(2), "force-new-cluster": "true" })).toBe(url(2));

  await run(kvorumutl, ["snapshot", "save", file, "--data-dir", first]);
  const named = [`--initial-advertise-peer-urls=${url(3)}`, `--initial-cluster=default=${url(3)}`];
  for (const [words, flags, expected] of [
    [[], at(4), 4],
    [named, at(4), 4],
    [named, {}, 3],
  ] as const) {
    const dataDir = newPath();
    await run(kvorumutl, ["snapshot", "restore", file, "--data-dir", dataDir, ...words]);
    expect(await recorded(dataDir, flags)).toBe(url(expected));
  }
}, 240_000);

test.each([0, 2])(
  "the v2 index jumps too, after %i changes in the snapshot",
  async (changes) => {
    const [file, flags] = [newPath(), { "enable-v2": "true" }];
    const ask = async (endpoint: string, query: string, method = "PUT") => {
      const response = await fetch(`http://${endpoint}/v2/keys/k?${query}`, { method });
      return (await response.json()) as { errorCode?: number; node: { modifiedIndex: number } };
    };
    const set = async (endpoint: string) => (await ask(endpoint, "value=v")).node.modifiedIndex;
    const save = async (_: Client, endpoint: string) => {
      for (let i = 0; i < changes; i++) await set(endpoint);
      const words = [`--endpoints=${endpoint}`, "--dial-timeout=60s", "snapshot", "save", file];
      await run(kvorumctl, words);
      return set(endpoint);
    };
    const held = await served(newPath(), save, flags);
    const { dataDir, revision } = await restored(["snapshot", "restore", file]);
    const resume = async (_: Client, endpoint: string) => {
      const watch = await ask(endpoint, `wait=true&waitIndex=${held + 1}`, "GET");
      return [watch.errorCode, await set(endpoint), await set(endpoint)];
    };
    expect(await served(dataDir, resume, flags)).toEqual([401, revision + 1, revision + 2]);
    expect(await served(dataDir, resume, flags)).toEqual([401, revision + 3, revision + 4]);
  },
  240_000,
);

test("the restore of a backup goes beyond every timeline, also by way of a file", async () => {
  const url = `file://${newPath()}`;
  const archive = (dataDir: string) =>
    served(
      dataDir,
      async ({ kv }, endpoint) => {
        const archived = async () => (await backupMetrics(endpoint)).revision;
        await expect.poll(archived).toBeGreaterThan(0);
        const { revision } = (await kv.put("k", "old")).header;
        await expect.poll(archived).toBe(revision);
      },
      { "backup-url": url },
    );
  await archive(newPath());
  const first = await restored(["backup", "restore", url]);
  expect(first.old).toBe("compacted");
  await archive(first.dataDir);

  const words = ["backup", "restore", url, "--timeline", /timeline (\S+)/.exec(first.printed)![1]!];
  const file = newPath();
  const second = await restored([...words, "--output", file]);
  expect(second).toMatchObject({ old: "compacted", clusterId: first.clusterId });
  expect(second.revision).toBeGreaterThan(first.revision + 1);
  expect((await restored(["snapshot", "restore", file])).revision).toBeGreaterThan(second.revision);
  expect(await restored([...words, "--bump-revision=0"])).toMatchObject({
    revision: 2,
    old: "old",
  });
}, 240_000);
