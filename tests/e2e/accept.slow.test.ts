import { createHash } from "node:crypto";
import {
  existsSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { join, resolve } from "node:path";
import { type Bucket, loadEngine } from "@kvorum/backends";
import { utf8 } from "@kvorum/base";
import { type Client, compare, op } from "@kvorum/client";
import { encodeRevisionKey } from "@kvorum/mvcc";
import { beforeAll, describe, expect, test } from "vitest";
import { useSmallSegments } from "../../packages/server/src/data-dir/testing/small-segments.ts";
import { eventually } from "../support/cluster.ts";
import { DEADLINE_MS } from "../support/deadline.ts";
import { diskEngines } from "../support/engines.ts";
import { onceEach } from "../support/once-each.ts";
import { SoleMember, valuesOf } from "../support/salvage.ts";
import { deleteStore, flipValue, rollBackStore, storeOf } from "../support/store-damage.ts";
import { takenInTurn } from "../support/turns.ts";

useSmallSegments();

/** A value that no engine compresses. */
const mark = (name: string) => createHash("sha256").update(name).digest();
const text = (name: string) => mark(name).toString("latin1");
const ROOT = { username: "root", password: "root's password" };

/** Removes a record behind the digest's back, as an engine that loses a write. */
async function lose({ engine, dataDir }: SoleMember, bucket: Bucket, key: Uint8Array) {
  const backend = await (await loadEngine(engine)).open({ directory: storeOf(dataDir) });
  await backend.commit([{ bucket, key, value: undefined }]);
  await backend.close();
}

/** Revisions 2 to 5. "a" is from before the restore, so that the WAL doesn't have it. */
async function seed(engine: string): Promise<SoleMember> {
  const member = await new SoleMember(engine).restore(({ kv }) => kv.put("a", mark("a")));
  await member.with(async ({ kv }) => {
    await kv.put("config", mark("old"));
    await kv.put("config", mark("new"));
    await kv.put("z", mark("z"));
  });
  // LevelDB and RocksDB now move their logs into tables.
  await member.values();
  return member;
}
const original = onceEach(seed);
const seeded = async (engine = "lmdb") => (await original(engine)).clone();
const ALL = { a: text("a"), config: text("new"), z: text("z") };

/** Runs `work`, and leaves its writes in the WAL alone, as a kill can. */
async function onlyInWal(member: SoleMember, work: (client: Client) => Promise<unknown>) {
  const before = member.copyTo("before");
  await member.with(work);
  rollBackStore(member.dataDir, storeOf(before));
}

const stateOf = async ({ maintenance }: Client) => {
  const { hash, header } = await maintenance.hashKv(0);
  return { hash, revision: header!.revision };
};

// RocksDB's library refuses a whole block, which here has all records.
const ENGINES = takenInTurn(diskEngines().filter((engine) => engine !== "rocksdb"));

describe.each(ENGINES)("with %s", (engine) => {
  test("a bad byte in a superseded revision costs only past revisions", async () => {
    const member = await seeded(engine);
    expect((await member.accept()).out).toContain("Nothing is given up");
    flipValue(member.dataDir, mark("old"));
    const dryRun = await member.accept("--dry-run");
    expect(dryRun.out).toMatch(/superseded: 1\.\n.*Nothing was changed\.\n$/s);
    await expect(member.values()).rejects.toThrow(`kvorumutl accept --data-dir ${member.dataDir}`);
    expect(await member.accept()).toMatchObject({ code: 0, err: "" });
    await member.with(async (client) => {
      expect(await valuesOf(client)).toEqual(ALL);
      expect((await client.kv.put("next", "")).header!.revision).toBeGreaterThan(1_000_000_005);
      await expect(client.kv.get("a", { revision: 5 })).rejects.toThrow("compacted");
    });
  });

  test("a key whose newest revision is lost keeps its intact one, and can be had later", async () => {
    const member = await seeded(engine);
    const intact = member.copyTo("intact");
    flipValue(member.dataDir, mark("new"));
    expect((await member.accept()).err).toContain("give --force");
    const { out } = await member.accept("--force");
    expect(out).toMatch(/were in:\n {2}revision 4\n.*may be wrong too:\n {2}"config"\n/);
    expect(await member.values()).toEqual({ ...ALL, config: text("old") });
    expect((await member.accept("--from", intact, "--force")).err).toContain("another history");
    renameSync(/kept in (.*)\.\n/.exec(out)![1]!, member.path("damaged"));
    member.resetTo("damaged");
    expect((await member.accept("--from", intact)).out).toContain("Nothing is given up");
    expect(await member.values()).toEqual(ALL);
  });

  test("a snapshot and the WAL replace the cut or missing files of a killed member", async () => {
    const member = await seeded(engine);
    await member.with(async (client) => {
      await member.saveSnapshot(client, "own.db");
      await client.kv.put("late", "");
      // A hash waits for the engine's commit, which is then in the engine's own log.
      await client.maintenance.hashKv(0);
      member.copyTo("killed");
    });
    const store = storeOf(member.dataDir);
    const halve = (file: string) => truncateSync(file, statSync(file).size >> 1);
    for (const damage of [halve, rmSync]) {
      member.resetTo("killed");
      const files = readdirSync(store).filter((name) => /\.(mdb|ldb|sqlite)$/.test(name));
      for (const name of files) damage(join(store, name));
      const { out, err } = await member.accept("--from", member.path("own.db"));
      expect(out + err).toContain("Nothing is given up");
      expect(await member.values()).toEqual({ ...ALL, late: "" });
    }
  });

  test("the start and the salvage say what to write into a missing engine.json", async () => {
    const member = new SoleMember(engine);
    await member.with(({ kv }) => kv.put("a", mark("a")));
    const file = join(member.dataDir, "member", "engine.json");
    const directory = "db-0000000000000001e0";
    renameSync(storeOf(member.dataDir), join(member.dataDir, "member", directory));
    rmSync(file);
    const json = JSON.stringify({ engine, version: 1, directory });
    await expect(member.values()).rejects.toThrow(`write ${json} into it`);
    expect((await member.accept()).err).toContain(`write ${json} into it`);
    writeFileSync(file, json);
    expect(await member.values()).toEqual({ a: ALL.a });
  });

  test("stores that are each damaged elsewhere make a whole one, in the same history", async () => {
    const member = await seeded(engine);
    const expected = await member.with(stateOf);
    const [second, third] = [member.copyTo("second"), member.copyTo("third")];
    for (const name of ["a", "z"]) flipValue(member.dataDir, mark(name));
    for (const name of ["a", "new"]) flipValue(second, mark(name));
    for (const name of ["z", "old"]) flipValue(third, mark(name));
    const { out } = await member.accept("--from", `${member.dataDir},${second}`, "--from", third);
    expect(out).toContain(`Records taken from ${second}: 1.`);
    expect(out).toContain("Nothing is given up");
    expect(await member.with(stateOf)).toEqual(expected);
    expect(readdirSync(join(member.dataDir, "member")).join()).toContain("corrupt-");
  });
});

test("an engine module is read around its damage", async () => {
  const member = await seed(resolve("examples/sqlite-engine.mjs"));
  flipValue(member.dataDir, mark("old"));
  expect(await member.accept("--force")).toMatchObject({ code: 0, err: "" });
  expect(await member.values()).toEqual(ALL);
});

test("a lost revision of an unknown key is listed, and needs --force", async () => {
  const member = await seeded();
  await lose(member, "key", encodeRevisionKey(4, 0));
  const refused = await member.accept();
  expect(refused.out).toContain("They were in:\n  revision 4\n");
  expect(refused).toMatchObject({ code: 1, err: expect.stringContaining("give --force") });
  expect((await member.accept("--dry-run")).out).toContain("It needs --force");
  await expect(member.values()).rejects.toThrow("lost");
  expect((await member.accept("--force")).code).toBe(0);
  expect(await member.values()).toEqual({ ...ALL, config: text("old") });
});

test("a complete WAL loses nothing", async () => {
  const member = new SoleMember("lmdb");
  await member.with(({ kv }) => kv.put("a", mark("a")));
  flipValue(member.dataDir, mark("a"));
  expect((await member.accept()).out).toContain("rebuilt from its own WAL");
  expect(await member.values({ flags: { "auto-repair": false } })).toEqual({ a: ALL.a });
});

test("writes that are only in the WAL keep their revisions, also after a lost one", async () => {
  const member = await seeded();
  await onlyInWal(member, async ({ kv }) => {
    await kv.put("late", "");
    await kv.txn({
      compare: [compare.modRevision("late", "=", 6)],
      success: [op.put("late", "!")],
    });
  });
  flipValue(member.dataDir, mark("z"));
  expect((await member.accept("--force")).out).toContain("may now have another outcome");
  expect(await member.values()).toEqual({ a: ALL.a, config: ALL.config, late: "!" });
});

test("a WAL that is kept elsewhere must be named, and is replaced there", async () => {
  const member = await seeded();
  await onlyInWal(member, ({ kv }) => kv.put("late", ""));
  const walDir = member.path("wal");
  renameSync(join(member.dataDir, "member", "wal"), walDir);
  flipValue(member.dataDir, mark("old"));
  expect((await member.accept("--force")).err).toContain("Name the WAL's directory with --wal-dir");
  expect((await member.accept("--wal-dir", walDir)).code).toBe(0);
  expect(await member.values({ flags: { "wal-dir": walDir } })).toEqual({ ...ALL, late: "" });
});

test("a loss needs --force beside other members, which it leaves behind", async () => {
  const member = await seeded();
  await member.with(({ cluster }) =>
    cluster.memberAdd(["http://127.0.0.1:1"], { isLearner: true }),
  );
  flipValue(member.dataDir, mark("old"));
  expect((await member.accept()).err).toContain("the cluster has other members");
  expect((await member.accept("--force")).out).toContain("becomes the only one");
  expect((await member.with(({ cluster }) => cluster.memberList())).members).toHaveLength(1);
});

test("a snapshot stands in for a lost store, but not one of another history", async () => {
  const [member, stranger] = [await seeded(), await seed("lmdb")];
  await stranger.with((client) => stranger.saveSnapshot(client, "other.db"));
  await member.with(async (client) => {
    await member.saveSnapshot(client, "own.db");
    await client.kv.put("late", "");
  });
  const store = storeOf(member.dataDir);
  deleteStore(member.dataDir);
  expect((await member.accept("--force")).err).toMatch(/no store.*Give --from a snapshot/);
  const other = await member.accept("--force", "--from", stranger.path("other.db"));
  expect(other.err).toContain("is of another history");
  expect((await member.accept("--from", member.path("none.db"))).err).toContain("none.db");
  expect(existsSync(store)).toBe(false);
  expect((await member.accept("--from", member.path("own.db"))).out).toContain(
    "Nothing is given up",
  );
  expect(await member.values()).toEqual({ ...ALL, late: "" });
});

test("a lost lease is granted again, so that its keys still expire", async () => {
  const member = await seeded();
  const id = mark("lease").readBigInt64BE() & 0x7fff_ffff_ffff_ffffn;
  await member.with(async ({ kv, lease }) => {
    await lease.grant(100_000, { id });
    await kv.put("leased", "", { lease: id });
  });
  await lose(member, "lease", Buffer.from(id.toString(16).padStart(16, "0"), "hex"));
  expect((await member.accept("--force")).out).toContain(`3600 seconds: ${id.toString(16)}`);
  const { keys } = await member.with(({ lease }) => lease.timeToLive(id, { keys: true }));
  expect(keys.map(String)).toEqual(["leased"]);
});

describe("authentication", () => {
  let secured: SoleMember;
  beforeAll(async () => {
    secured = await seeded();
    await secured.with(async ({ auth }) => {
      await auth.userAdd(ROOT.username, ROOT.password);
      await auth.userGrantRole("root", "root");
      await auth.enable();
    });
  });

  test("stays on if the record that says so is damaged", async () => {
    const member = secured.clone();
    flipValue(member.dataDir, utf8("authEnabled"));
    expect((await member.accept()).code).toBe(1);
    expect((await member.accept("--force")).out).toContain("may have been on, so it is on");
    await expect(member.values()).rejects.toThrow("user name is empty");
    expect(await member.values({ auth: ROOT })).toEqual(ALL);
  });

  test("gets its lost root back from a source, or else with a new password", async () => {
    const member = secured.clone();
    const intact = member.copyTo("intact");
    await lose(member, "authUsers", utf8("root"));
    expect((await member.accept("--from", intact, "--dry-run")).out).toContain(
      "Nothing is given up",
    );
    const password = /the password (\w+)/.exec((await member.accept("--force")).out)![1]!;
    await expect(member.values()).rejects.toThrow("user name is empty");
    expect(await member.values({ auth: { ...ROOT, password } })).toEqual(ALL);
  });

  /** Loses the WAL, and with it whatever followed the store's last commit. */
  function acceptWithoutWal(member: SoleMember) {
    const walDir = join(member.dataDir, "member", "wal");
    rmSync(walDir, { recursive: true });
    return member.accept("--force", "--wal-dir", walDir);
  }

  test("keeps only root if a revocation may be lost, and says how to add the others", async () => {
    const member = secured.clone();
    const signedIn = { auth: ROOT };
    await member.with(async ({ auth }) => {
      await auth.roleAdd("app");
      await auth.roleGrantPermission("app", { access: "read", key: "a b/", prefix: true });
      await auth.userAdd("leaver", "secret");
      await auth.userGrantRole("leaver", "app");
    }, signedIn);
    const before = member.copyTo("before");
    await member.with(({ auth }) => auth.userDelete("leaver"), signedIn);
    rollBackStore(member.dataDir, storeOf(before));
    const { out } = await acceptWithoutWal(member);
    expect(out).toContain(`access that was revoked:
  kvorumctl role add app
  kvorumctl role grant-permission --prefix app read 'a b/'
  kvorumctl user add leaver
  kvorumctl user grant-role leaver app
`);
    await expect(member.values(signedIn)).rejects.toThrow("authentication failed");
    const auth = { ...ROOT, password: /the password (\w+)/.exec(out)![1]! };
    const lists = ({ auth }: Client) => Promise.all([auth.userList(), auth.roleList()]);
    expect(await member.with(lists, { auth })).toMatchObject([{ users: ["root"] }, { roles: [] }]);
  });

  test("keeps only root if a snapshot is used, and the damaged store is ahead of the WAL", async () => {
    const member = secured.clone();
    await member.with((client) => member.saveSnapshot(client, "own.db"), { auth: ROOT });
    const [older, wal] = [member.copyTo("older"), join("member", "wal")];
    await member.with(({ auth }) => auth.userChangePassword("root", "newer"), { auth: ROOT });
    rmSync(join(member.dataDir, wal), { recursive: true });
    renameSync(join(older, wal), join(member.dataDir, wal));
    await lose(member, "authUsers", utf8("root"));
    const { out } = await member.accept("--force", "--from", member.path("own.db"));
    expect(out).toContain("The newest writes may be lost");
    await expect(member.values({ auth: ROOT })).rejects.toThrow("authentication failed");
  });

  test("stays off in a cluster that never had it, whatever is lost", async () => {
    const member = await seeded();
    flipValue(member.dataDir, utf8("authRevision"));
    expect((await acceptWithoutWal(member)).out).toContain("Authentication is off");
    expect(await member.values()).toEqual(ALL);
  });
});

test("a member that serves on says whether a restart would find a source", async () => {
  const outlookOf = async (member: SoleMember) =>
    member.with(async ({ maintenance }) => {
      // A hash waits for the engine's commit, which must not meet the rewriting of its file.
      await maintenance.hashKv(0);
      flipValue(member.dataDir, mark("a"));
      await expect(maintenance.hashKv(0)).rejects.toThrow();
      return eventually(
        "the outlook",
        DEADLINE_MS,
        async () => /a restart .*/.exec(member.log)?.[0],
      );
    });
  const founded = new SoleMember("lmdb");
  await founded.with(({ kv }) => kv.put("a", mark("a")));
  const [complete, restored] = await Promise.all([founded, await seeded()].map(outlookOf));
  expect(complete).toMatch(/would find a source.*its own WAL/);
  expect(restored).toMatch(/would find no source.*kvorumutl accept --data-dir/);
});
