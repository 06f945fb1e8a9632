import { join } from "node:path";
import { Client } from "@kvorum/client";
import { afterAll, expect, test } from "vitest";
import { kvorumctl } from "../../packages/ctl/src/ctl/kvorumctl-tool.js";
import { run } from "../../packages/ctl/src/test-support.js";
import { kvorumutl } from "../../packages/ctl/src/utl/kvorumutl-tool.js";
import { startEmbedded } from "../../packages/server/src/embed.js";
import { backupMetrics } from "../support/backup.js";
import { removeScratch, scratchDirectory } from "../support/scratch.js";

/** A restore raises the revision beyond what any client has seen, unless its flags say otherwise. */

const BUMP = 1_000_000_000;
const newPath = () => join(scratchDirectory("bump"), "new");

afterAll(removeScratch);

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

test("only a restore without flags bumps by itself, and changes the cluster id", async () => {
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
  // Source: etcdutl 3.7.1, with its default name, URL and token.
  const clusterId = 0xcdf818194e3a8c32n;
  for (const flag of ["--bump-revision=0", "--mark-compacted=false"])
    expect(await restored([...words, flag])).toMatchObject({ revision: 3, old: "old", clusterId });
  const bumped = { revision: BUMP + 3, old: "compacted" };
  const explicit = await restored([...words, `--bump-revision=${BUMP}`, "--mark-compacted"]);
  expect(explicit).toMatchObject({ ...bumped, clusterId });

  const implicit = await restored(words);
  expect(implicit).toMatchObject(bumped);
  expect(implicit.clusterId).not.toBe(clusterId);
  expect(implicit.printed).toMatch(/from 3 to 1000000003 .* larger bump/);
  expect(await restored(words, kvorumctl)).toMatchObject({
    ...bumped,
    clusterId: implicit.clusterId,
  });
}, 240_000);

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
  expect(first).toMatchObject({ revision: BUMP + 2, old: "compacted" });
  expect(first.printed).toContain("from 2 to 1000000002");
  await archive(first.dataDir);

  const words = ["backup", "restore", url, "--timeline", /timeline (\S+)/.exec(first.printed)![1]!];
  const file = newPath();
  const beyond = { revision: 2 * BUMP + 2, old: "compacted", clusterId: first.clusterId };
  expect(await restored([...words, "--output", file])).toMatchObject(beyond);
  expect(await restored(["snapshot", "restore", file])).toMatchObject(beyond);
  expect(await restored([...words, "--bump-revision=0"])).toMatchObject({
    revision: 2,
    old: "old",
  });
}, 240_000);
