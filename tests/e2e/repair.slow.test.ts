import { randomBytes } from "node:crypto";
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { BackendError, type Engine, loadEngine } from "@kvorum/backends";
import { reservePort, scratchDirectory } from "@kvorum/base/testing";
import { Client, compare, op } from "@kvorum/client";
import { beforeAll, beforeEach, describe, expect, test, vi } from "vitest";
import { run } from "../../packages/ctl/src/test-support.ts";
import { kvorumutl } from "../../packages/ctl/src/utl/kvorumutl-tool.ts";
import {
  SMALL_SEGMENT_BYTES,
  useSmallSegments,
} from "../../packages/server/src/data-dir/testing/small-segments.ts";
import { type EmbedEngineOptions, startEmbedded } from "../../packages/server/src/embed.ts";
import { repairLimits } from "../../packages/server/src/operations/repair/limits.ts";
import { backupMetrics } from "../support/backup.ts";
import { eventually } from "../support/cluster.ts";
import { copyDirectory } from "../support/copy-directory.ts";
import { DEADLINE_MS } from "../support/deadline.ts";
import { deleteStore, flipValue, rollBackStore, storeOf } from "../support/store-damage.ts";

/** The repair of a sole member: by its start, and by `kvorumutl repair`. */

useSmallSegments();

const MARK = randomBytes(64);
const root = scratchDirectory("repair");
const inRoot = (name: string) => join(root, name);
const dataDir = inRoot("data");
const inMember = (name: string) => join(dataDir, "member", name);
const backupUrl = `file://${inRoot("archive")}`;
const repair = (...flags: string[]) => run(kvorumutl, ["repair", "--data-dir", dataDir, ...flags]);

/** With a fixed peer URL, a restore gives the same ids as the cluster before it. */
let peerUrl: string;
let log: string;

async function withMember<Result>(
  work: (client: Client, endpoint: string) => Promise<Result>,
  { flags, ...options }: Partial<EmbedEngineOptions> = {},
): Promise<Result> {
  log = "";
  const server = await startEmbedded({
    backend: "lmdb",
    dataDir,
    onLogLine: (line) => {
      log += line;
    },
    ...options,
    flags: {
      "snapshot-count": 20,
      "listen-peer-urls": peerUrl,
      "initial-advertise-peer-urls": peerUrl,
      "initial-cluster": `default=${peerUrl}`,
      ...flags,
    },
  });
  const client = new Client({ endpoints: [...server.endpoints] });
  try {
    return await work(client, server.endpoints[0]!);
  } finally {
    await client.close();
    await server.stop();
  }
}

/** All that a repair must keep. */
async function stateOf({ kv, cluster, auth, maintenance, lease }: Client) {
  const { hash, header } = await maintenance.hashKv(0);
  return {
    hash,
    revision: header!.revision,
    memberId: header!.memberId,
    keys: (await kv.get("", { prefix: true })).count,
    members: (await cluster.memberList()).members.map(({ ID, peerURLs }) => [ID, peerURLs]),
    users: (await auth.userList()).users,
    leases: (await lease.leases()).leases,
  };
}

async function putMany({ kv }: Client, prefix: string, count: number): Promise<void> {
  for (let i = 0; i < count; i++) await kv.put(`${prefix}${i}`, `${prefix} value ${i}`);
}

async function saveSnapshot({ maintenance }: Client, name: string): Promise<void> {
  const parts: Uint8Array[] = [];
  for await (const { blob } of maintenance.snapshot()) parts.push(blob);
  writeFileSync(inRoot(name), Buffer.concat(parts));
}

/** Waits until the archive has the member's revision. The upload at a stop may run out of time. */
async function backedUp({ kv }: Client, endpoint: string): Promise<void> {
  const { revision } = (await kv.get("any")).header;
  const isArchived = async () => (await backupMetrics(endpoint)).revision === revision || undefined;
  await eventually(`backup of revision ${revision}`, DEADLINE_MS, isArchived);
}

function replaceDirectory(directory: string, copy: string): void {
  copyDirectory(inRoot(copy), directory);
}

const evidence = () => readdirSync(inMember("")).filter((name) => name.startsWith("corrupt-"));
const withBackup = { flags: { "backup-url": backupUrl } };

beforeAll(async () => {
  peerUrl = `http://127.0.0.1:${await reservePort()}`;
  // On a busy machine, this limit would end the reopens before their number does.
  vi.spyOn(repairLimits, "reopeningMsMax", "get").mockReturnValue(DEADLINE_MS as never);
});

describe("a member whose WAL is complete", () => {
  let expected: Awaited<ReturnType<typeof stateOf>>;

  beforeAll(async () => {
    rmSync(dataDir, { recursive: true, force: true });
    expected = await withMember(async (client) => {
      await client.kv.put("marked", MARK);
      await putMany(client, "k", 30);
      return stateOf(client);
    });
    copyDirectory(dataDir, inRoot("complete"));
  });

  beforeEach(() => replaceDirectory(dataDir, "complete"));

  test("rebuilds its store, keeps the old one, and says so until later starts", async () => {
    flipValue(dataDir, MARK);
    expect(await withMember(stateOf)).toEqual(expected);
    expect(log).toMatch(/"repaired the store","source":"its own WAL".*may be deleted/);
    expect(evidence()).toHaveLength(1);
    expect(readFileSync(join(inMember(evidence()[0]!), "error.txt"), "utf8")).toMatch(/checksum/);
    const metrics = await withMember(async (_, at) => (await fetch(`http://${at}/metrics`)).text());
    expect(metrics).toContain("kvorum_repairs_total 1");
    expect(log).not.toContain("repairing");
  });

  test("is repaired twice in a day, and then names the failing disk", async () => {
    for (let round = 0; round < 2; round++) {
      flipValue(dataDir, MARK);
      expect(await withMember(stateOf)).toEqual(expected);
      expect(evidence()).toHaveLength(1);
    }
    flipValue(dataDir, MARK);
    await expect(withMember(stateOf)).rejects.toThrow(/2 times within a day.*repairs\.json/);
    expect(await repair()).toMatchObject({ code: 0, out: expect.stringContaining("own WAL") });
    expect(await withMember(stateOf)).toEqual(expected);
    deleteStore(dataDir);
    expect(await withMember(stateOf)).toEqual(expected);
  });

  test("is left alone with --auto-repair=false", async () => {
    flipValue(dataDir, MARK);
    const start = withMember(stateOf, { flags: { "auto-repair": false } });
    await expect(start).rejects.toThrow("wrong checksum");
    expect(evidence()).toEqual([]);
  });

  test.each([
    ["IO", "read: EIO: Input/output error"],
    ["NO_SPACE", "no space is left"],
    ["ENGINE", "the library is not installed"],
  ] as const)("is not repaired after the error %s", async (code, message) => {
    const open = () => Promise.reject(new BackendError(code, message));
    const backend = { ...(await loadEngine("lmdb")), open };
    await expect(withMember(stateOf, { backend })).rejects.toThrow(message);
    expect(log).not.toContain("repairing");
    expect(await withMember(stateOf)).toEqual(expected);
  });

  test.each([
    [1, true],
    [4, true],
    [2, false],
  ])("serves after %i opens report corruption, auto-repair: %s", async (count, autoRepair) => {
    const engine = await loadEngine("lmdb");
    let opens = 0;
    const open: Engine["open"] = (options) =>
      opens++ < count
        ? Promise.reject(new BackendError("CORRUPT", "no page"))
        : engine.open(options);
    const options = { backend: { ...engine, open }, flags: { "auto-repair": autoRepair } };
    expect(await withMember(stateOf, options)).toEqual(expected);
    expect(log).toMatch(/opening it again.*no page/);
    expect(evidence()).toEqual([]);
  });

  test("confirms a wrong checksum by one more open, and a deleted store by none", async () => {
    flipValue(dataDir, MARK);
    await withMember(stateOf);
    expect(log.match(/opening it again/g)).toHaveLength(1);
    deleteStore(dataDir);
    await withMember(stateOf);
    expect(log).toContain("repaired the store");
    expect(log).not.toContain("opening it again");
  });

  test("is not repaired for a note of corruption, though the check's first read fails too", async () => {
    const note = { error: "malformed", timeMs: Date.now(), directory: "db" };
    writeFileSync(inMember("corruption"), JSON.stringify(note));
    const engine = await loadEngine("lmdb");
    let hasFailed = false;
    const open: Engine["open"] = async (options) => {
      const backend = await engine.open(options);
      const view = backend.view.bind(backend);
      backend.view = () => {
        if (hasFailed || !log.includes("checking the whole store")) return view();
        hasFailed = true;
        return Promise.reject(new BackendError("CORRUPT", "malformed"));
      };
      return backend;
    };
    expect(await withMember(stateOf, { backend: { ...engine, open } })).toEqual(expected);
    expect(log).toMatch(/opening it again.*has passed the check/s);
    expect(evidence()).toEqual([]);
    expect(existsSync(inMember("corruption"))).toBe(false);
  });

  test("is not repaired if an IO error follows the report of corruption", async () => {
    let opens = 0;
    const open = () =>
      Promise.reject(new BackendError(opens++ === 0 ? "CORRUPT" : "IO", "no page"));
    const start = withMember(stateOf, { backend: { ...(await loadEngine("lmdb")), open } });
    await expect(start).rejects.toMatchObject({ cause: { code: "IO" } });
    expect(log).not.toContain("repairing");
  });

  test("tells of a repair with the library's message, and without the remedy", async () => {
    const engine = await loadEngine("lmdb");
    const corrupt = storeOf(dataDir);
    const reason = "2 missing files; e.g.: 5.ldb";
    const error = new BackendError("CORRUPT", reason, { remedy: "ask the vendor" });
    const open: Engine["open"] = (options) =>
      options.directory === corrupt ? Promise.reject(error) : engine.open(options);
    const metrics = await withMember(
      async (_, at) => (await fetch(`http://${at}/metrics`)).text(),
      {
        backend: { ...engine, open },
      },
    );
    expect(log).toContain(`repairing it","path":"${corrupt}","error":"${reason}"`);
    expect(metrics).toContain(`kvorum_last_repair_info{reason="${reason}"`);
  });

  describe.each([
    ["its start", async () => {}],
    ["kvorumutl", async () => expect(await repair()).toMatchObject({ code: 0 })],
  ])("and is repaired by %s", (_, repairFirst) => {
    test("stays within the quota that its compactions and defragmentations have kept", async () => {
      const sizeBytes = await withMember(async ({ kv, maintenance }) => {
        for (let i = 0; i < 20; i++) await kv.put("large", randomBytes(200_000));
        const { header } = await kv.put("large", "");
        await kv.compact(header!.revision, { physical: true });
        await maintenance.defragment();
        return Number((await maintenance.status()).dbSize);
      });
      flipValue(dataDir, MARK);
      await repairFirst();
      const flags = { "quota-backend-bytes": 2_000_000 };
      const afterBytes = await withMember(
        async ({ kv, maintenance }) => {
          await kv.put("after", "");
          return Number((await maintenance.status()).dbSize);
        },
        { flags },
      );
      expect(afterBytes).toBeLessThan(2 * sizeBytes);
    });

    test("refuses the learner that it has refused before", async () => {
      const before = await withMember(async (client) => {
        const add = (url: string) => client.cluster.memberAdd([url], { isLearner: true });
        await add("http://127.0.0.1:1");
        await expect(add("http://127.0.0.1:2")).rejects.toThrow("too many learner");
        await putMany(client, "later", 2);
        return stateOf(client);
      });
      flipValue(dataDir, MARK);
      await repairFirst();
      expect(await withMember(stateOf)).toEqual(before);
    });
  });

  test("keeps its store, and waits, while the disk has no space for a new one", async () => {
    const engine = await loadEngine("lmdb");
    const corrupt = storeOf(dataDir);
    let isFull = true;
    const open: Engine["open"] = async (options) => {
      const backend = await engine.open(options);
      if (!isFull || options.directory === corrupt) return backend;
      const commit = () => Promise.reject(new BackendError("NO_SPACE", "no space is left"));
      return Object.assign(backend, { commit, commitInParts: undefined });
    };
    flipValue(dataDir, MARK);
    const start = withMember(stateOf, { backend: { ...engine, open } });
    await expect.poll(() => log).toContain(`delete the old store, ${corrupt}`);
    expect([storeOf(dataDir), evidence()]).toEqual([corrupt, []]);
    isFull = false;
    expect(await start).toEqual(expected);
  });

  test("names the old store if a start finds the disk full", async () => {
    flipValue(dataDir, MARK);
    await withMember(stateOf);
    const open = () => Promise.reject(new BackendError("NO_SPACE", "no space is left"));
    const start = withMember(stateOf, { backend: { ...(await loadEngine("lmdb")), open } });
    await expect(start).rejects.toThrow(`may be deleted: ${inMember(evidence()[0]!)}`);
  });

  test.each([
    ["corrupt", () => flipValue(dataDir, MARK)],
    ["deleted", () => deleteStore(dataDir)],
  ])("repairs a store that is %s before it converts it", async (_, damage) => {
    damage();
    expect(await withMember(stateOf, { backend: "sqlite" })).toEqual(expected);
    expect(log).toMatch(/repaired the store.*converted the store/s);
  });

  test("is not repaired for a fault of the engine that it converts to", async () => {
    const open = () => Promise.reject(new BackendError("CORRUPT", "no page"));
    const backend = { name: "faulty", capabilities: { persistent: true }, open };
    await expect(withMember(stateOf, { backend })).rejects.toThrow(/not converted.*no page/);
    expect(log).not.toContain("repairing");
  });

  test("does not convert a store that a quorum has outvoted", async () => {
    const note = { error: "it has diverged", timeMs: 1, directory: "db", isDiverged: true };
    writeFileSync(inMember("corruption"), JSON.stringify(note));
    const start = withMember(stateOf, { backend: "sqlite" });
    await expect(start).rejects.toThrow(/not converted.*has diverged.*its peers/);
  });

  test("is not repaired if its WAL has lost entries that the store has", async () => {
    copyDirectory(inMember("wal"), inRoot("old-wal"));
    await withMember((client) => putMany(client, "later", 3));
    replaceDirectory(inMember("wal"), "old-wal");
    flipValue(dataDir, MARK);
    await expect(withMember(stateOf)).rejects.toThrow(/ends with entry/);
    expect(await repair()).toMatchObject({
      code: 1,
      err: expect.stringContaining("may have lost acknowledged writes"),
    });
  });
});

describe("a member whose first WAL segment is purged", () => {
  let expected: Awaited<ReturnType<typeof stateOf>>;

  beforeAll(async () => {
    rmSync(dataDir, { recursive: true, force: true });
    await withMember(async (client, at) => {
      await client.kv.put("marked", MARK);
      await backedUp(client, at);
      await saveSnapshot(client, "early.db");
    }, withBackup);
    copyDirectory(storeOf(dataDir), inRoot("early-store"));
    copyDirectory(inRoot("archive"), inRoot("early-archive"));
    expected = await withMember(async (client, at) => {
      const { kv, cluster, auth, lease } = client;
      // The archive has membership changes as empty entries, and the WAL will have lost these.
      const { member } = await cluster.memberAdd(["http://127.0.0.1:1"], { isLearner: true });
      await cluster.memberRemove(member!.ID);
      await cluster.memberAdd(["http://127.0.0.1:2"], { isLearner: true });
      await auth.userAdd("ann", "her password");
      await lease.grant(100_000);
      // Transactions that fail fill the WAL, but not the store.
      const filler = Buffer.alloc(1_000_000);
      for (let i = 0; i <= SMALL_SEGMENT_BYTES / filler.length; i++) {
        await kv.txn({
          compare: [compare.version("none", "=", 1)],
          success: [op.put("x", filler)],
        });
      }
      await putMany(client, "a", 50);
      await saveSnapshot(client, "good.db");
      await putMany(client, "b", 5);
      await backedUp(client, at);
      return stateOf(client);
    }, withBackup);
    rmSync(join(inMember("wal"), "0000000000000000-0000000000000000.wal"));
    copyDirectory(dataDir, inRoot("purged"));
    copyDirectory(inRoot("archive"), inRoot("purged-archive"));
  });

  beforeEach(() => {
    replaceDirectory(dataDir, "purged");
    replaceDirectory(inRoot("archive"), "purged-archive");
  });

  test.each([
    ["corrupt", () => flipValue(dataDir, MARK)],
    ["deleted", () => deleteStore(dataDir)],
    ["rolled back", () => rollBackStore(dataDir, inRoot("early-store"))],
  ])("repairs a store that is %s from its backup, and loses nothing", async (_, damage) => {
    damage();
    expect(await withMember(stateOf, withBackup)).toEqual(expected);
    expect(log).toContain(`"source":"the backup at ${backupUrl}`);
    expect(await withMember(stateOf)).toEqual(expected);
  });

  test("says which sources it has tried, names the command, and creates no store", async () => {
    deleteStore(dataDir);
    replaceDirectory(inRoot("archive"), "early-archive");
    const signal = new AbortController();
    // The learner may yet come up, so the start waits.
    const start = withMember(stateOf, { ...withBackup, signal: signal.signal });
    await expect
      .poll(() => log)
      .toMatch(/own WAL \(.*its peers \(.*its backup at .* ends before index.*kvorumutl repair/);
    signal.abort();
    await expect(start).rejects.toThrow();
    expect(existsSync(storeOf(dataDir))).toBe(false);
  });

  test.each([
    ["empty", () => mkdirSync(storeOf(dataDir))],
    ["a dangling link", () => symlinkSync(inRoot("unmounted"), storeOf(dataDir))],
  ])("is not repaired, start after start, if its store's directory is %s", async (_, leave) => {
    renameSync(storeOf(dataDir), join(dataDir, "away"));
    leave();
    for (let start = 0; start < 2; start++) {
      await expect(withMember(stateOf, withBackup)).rejects.toThrow(/mount/);
    }
    rmSync(storeOf(dataDir), { recursive: true });
    renameSync(join(dataDir, "away"), storeOf(dataDir));
    expect(await withMember(stateOf)).toEqual(expected);
    expect(existsSync(inMember("repairs.json"))).toBe(false);
  });

  test("kvorumutl repair takes a snapshot that the WAL reaches, after a dry run that changes nothing", async () => {
    flipValue(dataDir, MARK);
    const before = readdirSync(inMember(""));
    const dryRun = await repair("--snapshot", inRoot("good.db"), "--dry-run");
    expect(dryRun).toMatchObject({ code: 0, out: expect.stringMatching(/^Would repair/) });
    expect(readdirSync(inMember(""))).toEqual(before);
    const { code, out } = await repair("--snapshot", inRoot("good.db"));
    expect([code, out]).toEqual([0, expect.stringContaining("is of the WAL's history")]);
    expect(await withMember(stateOf, { flags: { "auto-repair": false } })).toEqual(expected);
  });

  test("kvorumutl repair takes the archive", async () => {
    deleteStore(dataDir);
    const { code, err } = await repair("--backup-url", backupUrl);
    expect(code, err).toBe(0);
    expect(await withMember(stateOf, { flags: { "auto-repair": false } })).toEqual(expected);
  });

  test("kvorumutl repair refuses what would lose writes, and says what it needs", async () => {
    const bytes = readFileSync(inRoot("good.db"));
    bytes[bytes.indexOf(MARK)]! ^= 1;
    writeFileSync(inRoot("bad.db"), bytes);
    for (const [flags, reason] of [
      [[], /Give --snapshot or --backup-url with a store of this cluster at index \d+ or later/],
      [["--snapshot", inRoot("early.db"), "--force"], /needs one at index \d+ or later/],
      [["--backup-url", `file://${inRoot("early-archive")}`], /ends before index \d+/],
      [["--snapshot", inRoot("bad.db")], /expected sha256/],
      [["--snapshot", inRoot("none.db")], /none\.db/],
    ] as const) {
      expect(await repair(...flags)).toMatchObject({ code: 1, err: expect.stringMatching(reason) });
    }
    expect(await withMember(stateOf)).toEqual(expected);
    expect(evidence()).toEqual([]);
  });
});

describe("a member that was restored, with the ids, indexes and terms of the cluster before it", () => {
  const oldUrl = `file://${inRoot("old-archive")}`;
  let expected: Awaited<ReturnType<typeof stateOf>>;

  beforeAll(async () => {
    rmSync(dataDir, { recursive: true, force: true });
    await withMember(
      async (client, at) => {
        await backedUp(client, at);
        await saveSnapshot(client, "origin.db");
        await putMany(client, "old", 10);
        await saveSnapshot(client, "old-within.db");
        await putMany(client, "older", 40);
        await saveSnapshot(client, "old-beyond.db");
        await backedUp(client, at);
      },
      { flags: { "backup-url": oldUrl } },
    );
    rmSync(dataDir, { recursive: true });
    const cluster = ["--initial-cluster", `default=${peerUrl}`];
    const urls = ["--initial-advertise-peer-urls", peerUrl];
    const args = ["snapshot", "restore", inRoot("origin.db"), "--data-dir", dataDir];
    args.push("--bump-revision=0");
    expect(await run(kvorumutl, [...args, ...cluster, ...urls])).toMatchObject({ code: 0 });
    expected = await withMember(async (client) => {
      await putMany(client, "new", 10);
      await saveSnapshot(client, "new.db");
      await putMany(client, "newer", 5);
      return stateOf(client);
    });
    deleteStore(dataDir);
  });

  test("takes no store from before the restore", async () => {
    for (const [flags, reason] of [
      [["--snapshot", inRoot("old-within.db")], /another history.*differ since entry/],
      [["--snapshot", inRoot("old-beyond.db"), "--force"], /another history/],
      [["--backup-url", oldUrl], /another history/],
    ] as const) {
      expect(await repair(...flags)).toMatchObject({ code: 1, err: expect.stringMatching(reason) });
    }
    const start = withMember(stateOf, { flags: { "backup-url": oldUrl } });
    await expect(start).rejects.toThrow(/was not repaired.*another history.*kvorumutl repair/);
    expect(await repair("--snapshot", inRoot("new.db"))).toMatchObject({ code: 0 });
    expect(await withMember(stateOf)).toEqual(expected);
  });
});
