import { cpSync, rmSync } from "node:fs";
import { loadEngine, openRemains } from "@kvorum/backends";
import { createPrng } from "@kvorum/base";
import { isSeedGiven, testSeeds } from "@kvorum/base/testing";
import { type Client, op } from "@kvorum/client";
import { revisionKeyMain, revisionKeySub } from "@kvorum/mvcc";
import { afterAll, describe, expect, test } from "vitest";
import { useSmallSegments } from "../../packages/server/src/data-dir/testing/small-segments.ts";
import { diskEngines } from "../support/engines.ts";
import { etcdOf } from "../support/etcd-adoption.ts";
import { findRestorer } from "../support/processes.ts";
import {
  type Cost,
  DAMAGE_KINDS,
  damageStore,
  markedValue,
  revisionId,
} from "../support/random-damage.ts";
import { type RestoreOptions, SoleMember, valuesOf } from "../support/salvage.ts";
import { rollBackStore, storeOf } from "../support/store-damage.ts";
import { takenInTurn } from "../support/turns.ts";

/**
 * A compacted store with deleted keys and users is damaged in a seeded way, and salvaged. Then:
 *
 * 1. The report covers every difference from what was acknowledged.
 * 2. No more is lost than the damaged pages and those below them.
 * 3. No revoked access works, and a cluster that never had authentication is open.
 * 4. If nothing can be read, the error asks for a snapshot, and with one nothing is lost.
 * 5. The revision never falls, and rises only with a reported loss.
 * 6. With the snapshot that the member was restored from, nothing is lost. An earlier or a later
 *    one of that cluster is refused, even with --force.
 *
 * A whole salvage takes a second, so the engines' readers alone get many more rounds of property 2.
 * KVORUM_SEED repeats a round, and KVORUM_SEEDS makes more.
 */
const { KVORUM_SEEDS } = process.env;
/** A release's check has every engine and every beginning, so it needs no more seeds. */
const SEEDS = isSeedGiven() || KVORUM_SEEDS ? testSeeds(1, { fixed: 0 }) : [0, 1, 2, 3];
const READS_PER_ROUND = 3 * DAMAGE_KINDS.length;
const ROOT = { username: "root", password: "root's password" };

const { path: etcd, test: testWithEtcd } = etcdOf("3.7");
const BUMP = ["--bump-revision=1000", "--mark-compacted"];
/** How the member's history has begun. */
const BEGINNINGS: Record<string, RestoreOptions> = {
  "restored with its revisions": {},
  restored: { flags: [] },
  "restored with a bump": { flags: BUMP },
  "migrated with its revisions": { etcd },
  migrated: { etcd, flags: [] },
  "migrated by etcdutl with a bump": { etcd, etcdutl: findRestorer(etcd), flags: BUMP },
};

useSmallSegments();

interface Write {
  readonly key: string;
  /** Undefined for a deletion. */
  readonly value: string | undefined;
  readonly main: number;
  /** As in `Cost.ids`. */
  readonly ids: readonly [revision: string, serial: string];
}

/** A stopped member, and all that it has acknowledged. */
class Fixture {
  readonly member: SoleMember;
  readonly hasAuth: boolean;
  readonly writes: Write[] = [];
  compacted = 0;
  /** The store lacks the later revisions, which only the WAL has. */
  stored = 0;
  readonly #prng = createPrng(1);

  constructor(engine: string, { hasAuth }: { readonly hasAuth: boolean }) {
    const settings = `?block=4KiB&compression=${hasAuth ? "none" : "snappy"}`;
    this.member = new SoleMember(engine === "leveldb" ? engine + settings : engine);
    this.hasAuth = hasAuth;
  }

  async create(beginning: RestoreOptions): Promise<this> {
    const { member, hasAuth } = this;
    const options = hasAuth ? { auth: ROOT } : {};
    const before = async (client: Client) => {
      await this.#write(client, "put", numbers(0, 100));
      await member.saveSnapshot(client, "earlier.db");
      await this.#write(client, "put", numbers(100, 200));
      if (hasAuth) await addUsers(client);
    };
    const later = async (client: Client) => {
      await client.kv.put("key0001", "written after the snapshot");
      await member.saveSnapshot(client, "later.db");
    };
    await member.restore(before, { ...beginning, later });
    await member.with(async (client) => {
      if (hasAuth) await client.auth.enable();
    });
    await member.with(async (client) => {
      await this.#write(client, "put", numbers(200, 700));
      await member.saveSnapshot(client, "backup.db");
    }, options);
    await member.with(async (client) => {
      await this.#write(client, "delete", [...numbers(0, 700, 9), ...numbers(250, 500)]);
      await this.#write(client, "put", numbers(1, 200, 5));
      this.compacted = this.writes.at(-1)!.main;
      await client.kv.compact(this.compacted, { physical: true });
      await this.#write(client, "put", [...numbers(2, 200, 3), ...numbers(2, 200, 6)]);
      await this.#write(client, "delete", numbers(501, 700, 7));
      if (!hasAuth) return;
      await client.auth.userDelete("leaver");
      await client.auth.userChangePassword("keeper", "new");
    }, options);
    await member.with((client) => this.#write(client, "put", numbers(700, 720)), options);
    this.stored = this.writes.at(-1)!.main;
    const older = member.copyTo("before");
    await member.with(async (client) => {
      await this.#write(client, "put", [3, 720]);
      await this.#write(client, "delete", [4]);
      if (hasAuth) await client.auth.userRevokeRole("demoted", "root");
    }, options);
    rollBackStore(member.dataDir, storeOf(older));
    member.copyTo("seed");
    return this;
  }

  newest(key: string): Write | undefined {
    return this.writes.findLast((write) => write.key === key);
  }

  /** Whether the store has the write's record. */
  isKept(write: Write): boolean {
    if (write.main >= this.compacted) return write.main <= this.stored;
    const isCompacted = ({ key, main }: Write) => key === write.key && main <= this.compacted;
    return write.value !== undefined && write === this.writes.findLast(isCompacted);
  }

  /** Whether the damage has hit a write. Only LevelDB still has records of compacted ones. */
  isHit(write: Write, { isAll, ids }: Cost): boolean {
    const isThere = this.member.engine.startsWith("leveldb") || this.isKept(write);
    return isAll || (isThere && write.ids.some((id) => ids.has(id)));
  }

  async #write({ kv }: Client, kind: "put" | "delete", all: readonly number[]): Promise<void> {
    for (let first = 0; first < all.length; first += 20) {
      const keys = [...new Set(all.slice(first, first + 20))]
        .map((n) => `key${String(n).padStart(4, "0")}`)
        .filter((key) => kind === "put" || this.newest(key)?.value !== undefined);
      const serials = keys.map((_, i) => this.writes.length + i);
      const values = serials.map((serial) =>
        kind === "put" ? markedValue(serial, serial % 40 ? 100 : 6_000, this.#prng) : undefined,
      );
      const success = keys.map((key, i) => (values[i] ? op.put(key, values[i]) : op.delete(key)));
      const main = (await kv.txn({ success })).header!.revision;
      for (const [i, key] of keys.entries())
        this.writes.push({
          key,
          value: values[i],
          main,
          ids: [revisionId(main, i), `${serials[i]}`],
        });
    }
  }
}

const numbers = (from: number, to: number, step = 1) =>
  Array.from({ length: Math.ceil((to - from) / step) }, (_, i) => from + i * step);

/** The fixture later revokes the access that each of these has with the password "old". */
const REVOKED = ["leaver", "keeper", "demoted"];

async function addUsers({ auth }: Client): Promise<void> {
  for (const name of ["root", ...REVOKED]) {
    await auth.userAdd(name, name === "root" ? ROOT.password : "old");
    await auth.userGrantRole(name, "root");
  }
}

/** Runs `kvorumutl accept`, and gives it a snapshot if it asks for one. @returns its report */
async function salvage(fixture: Fixture, cost: Cost): Promise<string> {
  const { member, writes } = fixture;
  const first = await member.accept("--force");
  if (first.code === 0) return first.out;
  expect(first.err, "a dead end").toMatch(/nothing of the store can be read.*Give --from/);
  const intact = writes.filter((write) => fixture.isKept(write) && !fixture.isHit(write, cost));
  expect(intact.length, `too much is lost: ${first.err}`).toBe(0);
  const { code, out, err } = await member.accept("--from", member.path("backup.db"));
  expect({ code, err }, "a dead end").toEqual({ code: 0, err: "" });
  expect(out).toContain("Nothing is given up");
  return out;
}

/** Runs `kvorumutl accept` with the snapshots from before the restore. @returns its report */
async function salvageFromBefore({ member }: Fixture): Promise<string> {
  for (const name of ["earlier.db", "later.db"]) {
    const { err } = await member.accept("--force", "--from", member.path(name));
    expect(err, "a foreign source is taken").toContain(`${name} is of another history`);
  }
  const { out, err } = await member.accept("--from", member.path("founding.db"));
  expect(out + err).toContain("Nothing is given up");
  return out;
}

/** Whether the report lists the revision. "Any other revision" does not count. */
function isListed(report: string, { main }: Write): boolean {
  return [...report.matchAll(/^ {2}revisions? (from )?(\d+)(?: to (\d+))?/gm)].some(
    ([, isOpen, first, last = first]) => Number(first) <= main && (isOpen || main <= Number(last)),
  );
}

function checkValues(
  fixture: Fixture,
  { values, report, cost }: { values: Record<string, string>; report: string; cost: Cost },
): void {
  const keys = new Set([...fixture.writes.map(({ key }) => key), ...Object.keys(values)]);
  const [unreported, undamaged] = [[] as string[], [] as string[]];
  for (const key of keys) {
    const newest = fixture.newest(key);
    if (newest?.value === values[key]) continue;
    const served = fixture.writes.find(({ value }) => value !== undefined && value === values[key]);
    if (values[key] !== undefined) expect(served?.key, "a value that nobody wrote").toBe(key);
    const isInWal = newest!.main > fixture.stored;
    const causes = served ? [newest!, served] : [newest!];
    const isReported = isInWal
      ? report.includes("The newest writes may be lost")
      : causes.some((write) => isListed(report, write));
    if (!isReported) unreported.push(key);
    const isHit = causes.some((write) => fixture.isHit(write, cost));
    if (!isHit && !(isInWal && cost.hasPosition)) undamaged.push(key);
  }
  expect(undamaged, "too much is lost").toEqual([]);
  // A key that was dropped by name is reported, too. Damage that leaves no trace can't be located.
  const isVague = /possibly any/.test(report) && !/^ {2}revision/m.test(report);
  const unnamed = unreported.filter((key) => !isVague && !report.includes(`"${key}" (`));
  expect(unnamed, "a difference is not reported").toEqual([]);
}

async function round(fixture: Fixture, seed: number, run: typeof salvage): Promise<string> {
  const { member, hasAuth } = fixture;
  member.resetTo("seed");
  const kind = DAMAGE_KINDS[seed % DAMAGE_KINDS.length]!;
  const { story, cost } = damageStore(storeOf(member.dataDir), { kind, prng: createPrng(seed) });
  let report = "";
  try {
    report = await run(fixture, cost);
    const password = /the password (\w+)/.exec(report)?.[1];
    await member.with(async (anonymous, signIn) => {
      const root = hasAuth ? signIn({ ...ROOT, ...(password && { password }) }) : anonymous;
      const others = REVOKED.map((username) => signIn({ username, password: "old" }));
      for (const client of hasAuth ? [anonymous, ...others] : []) {
        await expect(client.kv.get("key0001"), "revoked access works").rejects.toThrow(
          /user name is empty|authentication failed|permission denied/,
        );
      }
      checkValues(fixture, { values: await valuesOf(root), report, cost });
      const rise = (await root.kv.get("key0001")).header!.revision - fixture.writes.at(-1)!.main;
      expect(Math.sign(rise), "the revision").toBe(report.includes("Nothing is given up") ? 0 : 1);
    });
    if (report.includes("rebuilt from")) return "rebuilt from the snapshot";
    if (report.includes("Nothing is given up")) return "no loss";
    if (password !== undefined) return "loss, users removed";
    return report.includes("superseded") ? "loss of past revisions only" : "loss";
  } catch (error) {
    console.log(`KVORUM_SEED=${seed}: ${story}\n${report}`);
    throw error;
  }
}

/** The ids of the intact revisions, in the order in which the engine's reader returns them. */
async function readRevisions({ member }: Fixture, directory: string): Promise<string[]> {
  const remains = await openRemains(await loadEngine(member.engine), { directory });
  const ids: string[] = [];
  try {
    for await (const each of remains.read("key")) {
      if (each.kind === "record")
        ids.push(revisionId(revisionKeyMain(each.key), revisionKeySub(each.key)));
    }
  } finally {
    await remains.close();
  }
  return ids;
}

async function readRound(fixture: Fixture, seed: number): Promise<void> {
  const { member, writes } = fixture;
  const [intact, directory] = [storeOf(member.path("seed")), member.path("read")];
  const had = new Set(await readRevisions(fixture, intact));
  const order = new Map(writes.map(({ ids }, i) => [ids[0], i]));
  for (let i = 0; i < READS_PER_ROUND; i++) {
    rmSync(directory, { recursive: true, force: true });
    cpSync(intact, directory, { recursive: true });
    const kind = DAMAGE_KINDS[i % DAMAGE_KINDS.length]!;
    const prng = createPrng(seed * READS_PER_ROUND + i);
    const { story, cost } = damageStore(directory, { kind, prng });
    const read = await readRevisions(fixture, directory).catch((error) => {
      expect(error, `a dead end: ${story}`).toMatchObject({ code: "CORRUPT" });
      return [];
    });
    const places = read.flatMap((id) => order.get(id) ?? []);
    expect(places, `out of order: ${story}`).toEqual([...new Set(places)].sort((a, b) => a - b));
    const found = new Set(read);
    const wrong = writes.filter(({ ids }) => had.has(ids[0]) !== found.has(ids[0]));
    // The commits in LevelDB's log are the WAL's to repeat.
    const undamaged = wrong.filter((write) => !fixture.isHit(write, cost) && !/\.log /.test(story));
    expect(undamaged.length, `too much is lost: ${story}`).toBe(0);
  }
}

describe.each(takenInTurn(diskEngines()))("with %s", (engine) => {
  // accept-sources.slow.test.ts has every beginning in every run.
  const beginnings = takenInTurn(Object.keys(BEGINNINGS));
  const fixtures = new Map<string, Promise<Fixture>>();
  const fixtureFor = (seed: number, beginning: string) => {
    const hasAuth = seed % 5 !== 4;
    const key = `${hasAuth} ${beginning}`;
    if (!fixtures.has(key))
      fixtures.set(key, new Fixture(engine, { hasAuth }).create(BEGINNINGS[beginning]!));
    return fixtures.get(key)!;
  };
  const testFor = (beginning: string) => ("etcd" in BEGINNINGS[beginning]! ? testWithEtcd : test);
  // In RocksDB, seed 6 corrupts a block that a compaction reads, and seed 9 removes a blob file.
  const seeds = engine === "rocksdb" && !isSeedGiven() && !KVORUM_SEEDS ? [6, 9] : SEEDS;

  describe.each(beginnings)("%s", (beginning) => {
    const outcomes: Record<string, number> = {};
    afterAll(() => console.log(engine, beginning, outcomes));

    for (const seed of seeds) {
      testFor(beginning)(`a salvage claims only what is true, seed ${seed}`, async () => {
        const outcome = await round(await fixtureFor(seed, beginning), seed, salvage);
        outcomes[outcome] = (outcomes[outcome] ?? 0) + 1;
      });
    }
    const ownSeed = seeds[Object.keys(BEGINNINGS).indexOf(beginning) % seeds.length]!;
    for (const seed of KVORUM_SEEDS ? seeds : [ownSeed]) {
      testFor(beginning)(`only the founding snapshot is taken, seed ${seed}`, async () => {
        const found = await round(await fixtureFor(seed, beginning), seed, salvageFromBefore);
        const outcome = `with sources from before: ${found}`;
        outcomes[outcome] = (outcomes[outcome] ?? 0) + 1;
      });
    }
  });

  // RocksDB has no reader of its own, and may lose a whole file.
  for (const seed of engine === "rocksdb" ? [] : SEEDS) {
    testFor(beginnings[0]!)(`the reader loses only what is damaged, seed ${seed}`, async () =>
      readRound(await fixtureFor(seed, beginnings[0]!), seed),
    );
  }
});
