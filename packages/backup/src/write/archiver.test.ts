import { describe, expect, test, vi } from "vitest";
import { Archive } from "../archive.ts";
import { importKey } from "../format/key.ts";
import { type BaseId, parseName } from "../format/names.ts";
import { readCatalog } from "../read/catalog.ts";
import { MemoryTarget } from "../target/memory-target.ts";
import { startedSite, TestCluster, TestMachine, TestSite } from "../testing/cluster.ts";
import { FaultyTarget } from "../testing/faulty-target.ts";
import { timeRuns } from "./marks.ts";

const GAP = expect.stringContaining("has a gap");

async function expectWhole(site: TestSite, cluster: TestCluster, timeline?: string) {
  const { replica } = await site.restore({ kind: "newest" }, timeline);
  expect(replica.entries).toEqual(cluster.log.slice(0, cluster.log.findLastIndex(Boolean) + 1));
  expect((await site.verify()).problems).toEqual([]);
}

async function timelinesOf(site: TestSite) {
  return (await readCatalog(site.archive)).windows.map(({ timeline }) => timeline);
}

describe("the leader", () => {
  test("uploads a segment a second, and nothing while idle, even across elections", async () => {
    const { site, cluster, leader } = await startedSite();
    await cluster.load(5);
    const names = site.names(/./);
    expect(site.names(/log/)).toHaveLength(6);
    cluster.elect(cluster.start());
    await site.run(30);
    expect(site.names(/./)).toEqual(names);
    expect([leader.archiver.lagMs, leader.archiver.status.revision]).toEqual([0, 16]);
    await expectWhole(site, cluster);
  });

  test("that is new continues the timeline, also with entries from before its start", async () => {
    const { site, cluster } = await startedSite();
    for (let i = 0; i < 4; i++) {
      await cluster.load(2);
      cluster.propose("put", 20);
      cluster.elect(cluster.start());
    }
    await site.run(1);
    expect(await timelinesOf(site)).toHaveLength(1);
    await expectWhole(site, cluster);
  });

  test("reports an outage, keeps its entries, and catches up", async () => {
    const { site, cluster, leader } = await startedSite();
    await cluster.load(2);
    const shipped = cluster.log.length;
    site.target.isDown = true;
    await cluster.load(61);
    const { archiver } = leader;
    expect([archiver.lagMs, archiver.status.lastError]).toEqual([60_000, "memory: is down"]);
    expect(leader.retained).toBe(shipped);
    expect(leader.logged.filter((line) => line.includes("failed")).length).toBeLessThan(5);
    site.target.isDown = false;
    await site.run(11);
    expect([archiver.lagMs, archiver.status.lastError]).toEqual([0, undefined]);
    await expectWhole(site, cluster);
  });

  test("knows no lag after a start, until the archive has the earlier entries", async () => {
    const { site, cluster, leader } = await startedSite();
    site.target.isDown = true;
    await cluster.load(5);
    expect(leader.archiver.isLagKnown).toBe(true);
    const { archiver } = cluster.elect(cluster.start());
    await site.run(15);
    expect(archiver.isLagKnown, "the archive can't be read").toBe(false);
    const create = vi.spyOn(site.target, "create").mockRejectedValue(new Error("read-only"));
    site.target.isDown = false;
    await site.run(15);
    expect(archiver.status.baseTimeMs).toBeGreaterThan(0);
    expect(archiver.isLagKnown, "the archive is read, and stale").toBe(false);
    create.mockRestore();
    await site.run(15);
    expect([archiver.isLagKnown, archiver.lagMs]).toEqual([true, 0]);
  });

  test("uploads its last entries when it stops", async () => {
    const { site, cluster, leader } = await startedSite();
    cluster.propose("put", 7);
    await leader.archiver.stop();
    await expectWhole(site, cluster);
  });

  test("uploads them also if it stops before its first tick", async () => {
    const site = new TestSite();
    const cluster = new TestCluster(site);
    // The first leader must begin the archive, and the second continue it.
    for (let run = 0; run < 2; run++) {
      const leader = cluster.elect(cluster.start());
      cluster.propose("put", 7);
      await leader.archiver.stop();
      await expectWhole(site, cluster);
    }
    expect(await timelinesOf(site)).toHaveLength(1);
  });

  test("uploads them also if the target has come back since its last tick", async () => {
    const { site, cluster } = await startedSite();
    site.target.isDown = true;
    const leader = cluster.elect(cluster.start());
    await cluster.load(2);
    site.target.isDown = false;
    await leader.archiver.stop();
    await expectWhole(site, cluster);
  });

  test("gives up a call that hangs, and stops without the target", async () => {
    const { site, cluster, leader } = await startedSite();
    const create = vi.spyOn(site.target, "create").mockImplementation((...call: unknown[]) => {
      const signal = call[2] as AbortSignal;
      return new Promise((_, reject) =>
        signal.addEventListener("abort", () => reject(signal.reason)),
      );
    });
    cluster.propose("put");
    site.clock.advance(1000);
    await vi.waitFor(() => expect(create).toHaveBeenCalled());
    site.clock.advance(90_000);
    await leader.archiver.shipped();
    expect(leader.archiver.status.lastError).toBe("memory: has not answered for 1m30s");
    const stopped = leader.archiver.stop();
    site.clock.advance(7000);
    await stopped;
  });

  test("accepts its own segment after the response was lost", async () => {
    const { site, cluster } = await startedSite();
    await cluster.load(1);
    const create = site.target.create.bind(site.target);
    vi.spyOn(site.target, "create").mockImplementationOnce(async (name, bytes) => {
      await create(name, bytes);
      throw new Error("connection reset");
    });
    await cluster.load(3);
    await expectWhole(site, cluster);
  });

  test("takes a base when the apply rules differ from the last base's", async () => {
    const { site, cluster, leader } = await startedSite();
    await cluster.load(3);
    leader.rules.release = "2";
    await cluster.load(5);
    expect(site.names(/bases/)).toHaveLength(2);
    expect((await site.verify()).comparedBases).toBe(1);
  });

  test("takes a base when replay has become long, counted across leaders", async () => {
    const { site, cluster } = await startedSite();
    for (let i = 0; i < 3; i++) {
      expect(site.names(/bases/)).toHaveLength(1);
      cluster.elect(cluster.start());
      await site.run(1);
      const [name] = site.names(/log/).slice(-1);
      cluster.propose("put");
      await site.run(1);
      // Stands in for 100 MiB of entries.
      const last = site.names(/log/).at(-1)!;
      expect(last).not.toBe(name);
      const { header, body } = await site.archive.read(last);
      const replayBytes = (header as { replayBytes: number }).replayBytes + 100 * 2 ** 20;
      const grown = { ...(header as object), replayBytes };
      site.target.objects.set(last, site.archive.seal(last, grown, [body]));
    }
    cluster.elect(cluster.start());
    await cluster.load(5);
    expect(site.names(/bases/)).toHaveLength(2);
  });
});

describe("a follower", () => {
  test("keeps entries until it sees them archived, and asks only for the owner while idle", async () => {
    const { site, cluster, leader } = await startedSite();
    const follower = cluster.start();
    await cluster.load(15);
    await site.run(12);
    expect([follower.retained, follower.archiver.lagMs]).toEqual([cluster.log.length, 0]);
    await leader.archiver.stop();
    const list = vi.spyOn(site.target, "list");
    await site.run(30);
    expect(new Set(list.mock.calls.map(([{ prefix }]) => prefix))).toEqual(new Set(["owner/"]));
  });

  test("shows the lag while no archiver leads, and ships the backlog when it does", async () => {
    const { site, cluster, leader } = await startedSite();
    cluster.elect(undefined);
    await cluster.load(31);
    expect([leader.archiver.isActive, leader.archiver.lagMs]).toEqual([false, 30_000]);
    cluster.elect(leader);
    await site.run(1);
    await expectWhole(site, cluster);
  });
});

describe("a member without the volume", () => {
  test("hears of the others' mount before it begins the first timeline", async () => {
    const site = new TestSite(Object.assign(new MemoryTarget(), { mountPoint: async () => "/v" }));
    const cluster = new TestCluster(site);
    cluster.start();
    const empty = Object.assign(new MemoryTarget(), {
      expectMount(mountPoint: string) {
        empty.isDown ||= mountPoint === "/v";
      },
    });
    const machine = new TestMachine(site.clock);
    machine.archive = new Archive({ ...site, target: empty });
    await site.run(1);
    const { archiver } = cluster.elect(cluster.start(machine));
    await cluster.load(3);
    expect([empty.objects.size, archiver.status.lastError]).toEqual([0, expect.any(String)]);
  });

  test.each(["the leader", "a leader that is gone"])(
    "hears of the archive from %s",
    async (who) => {
      const { site, cluster, leader } = await startedSite();
      const empty = Object.assign(new MemoryTarget(), {
        expectArchive() {
          empty.isDown = true;
        },
      });
      const machine = new TestMachine(site.clock);
      machine.archive = new Archive({ ...site, target: empty });
      let member = cluster.start(machine);
      if (who !== "the leader") {
        await site.run(2);
        for (const each of [leader, member]) await each.kill();
        member = member.revive();
      }
      cluster.elect(member);
      await cluster.load(5);
      const { revision, lastError } = member.archiver.status;
      expect([empty.objects.size, revision, lastError]).toEqual([0, 0, expect.any(String)]);
    },
  );
});

describe("while the leader makes no backup", () => {
  function followers(site: TestSite) {
    const cluster = Object.assign(new TestCluster(site), { isLedByEtcd: true, term: 1 });
    const members = [cluster.start(), cluster.start(), cluster.start()] as const;
    return { cluster, members, active: () => members.map(({ archiver }) => archiver.isActive) };
  }

  test("one follower uploads, and hands the timeline on", async () => {
    const site = new TestSite();
    const { cluster, members, active } = followers(site);
    await cluster.load(5);
    expect(active()).toEqual([true, false, false]);
    await expectWhole(site, cluster);
    members[0].isCutOff = true;
    await cluster.load(5);
    expect(active()).toEqual([true, true, false]);
    members[0].isCutOff = false;
    await cluster.load(3);
    expect(active()).toEqual([true, false, false]);
    await members[0].kill();
    await cluster.load(5);
    await expectWhole(site, cluster);
    cluster.elect(members[2]);
    await cluster.load(3);
    expect(active().slice(1)).toEqual([false, true]);
    await expectWhole(site, cluster);
    expect(await timelinesOf(site)).toHaveLength(1);
  });

  test("two that were chosen together begin one timeline", async () => {
    const site = new TestSite();
    const { cluster, members, active } = followers(site);
    members[0].isCutOff = true;
    await site.run(1);
    members[0].isCutOff = false;
    await cluster.load(5);
    expect([active(), (await timelinesOf(site)).length]).toEqual([[true, false, false], 1]);
    await expectWhole(site, cluster);
  });

  test("one that lags behind another's upload continues its timeline", async () => {
    const { site, cluster, leader } = await startedSite();
    await cluster.load(3);
    await leader.kill();
    const unapplied = cluster.log.splice(-2);
    const next = cluster.start();
    Object.assign(cluster, { leader: next, term: 2 });
    // The upload lands between the first ReadIndex and the listing.
    next.catchUp = vi
      .fn(async () => void cluster.log.push(...unapplied.splice(0)))
      .mockResolvedValueOnce(undefined);
    await site.run(3);
    expect([unapplied, (await timelinesOf(site)).length]).toEqual([[], 1]);
  });
});

describe("a gap", () => {
  test.each(["the same", "a new"])("is reported by %s leader, and a base follows", async (who) => {
    const { site, cluster, leader } = await startedSite();
    const follower = cluster.start();
    await cluster.load(12);
    const before = cluster.revision;
    site.target.isDown = true;
    await cluster.load(5);
    const next = who === "the same" ? leader : cluster.elect(follower);
    next.floor = cluster.log.length - 2;
    site.target.isDown = false;
    await cluster.load(4);
    expect([next.archiver.status.gaps, next.logged]).toEqual([1, expect.arrayContaining([GAP])]);
    expect(new Set(await timelinesOf(site)).size).toBe(1);
    await expectWhole(site, cluster);
    const inGap = site.restore({ kind: "revision", revision: before + 8 });
    await expect(inGap).rejects.toThrow(
      /is in a gap that ends at revision \d+; the last restorable/,
    );
    const { replica } = await site.restore({ kind: "revision", revision: before });
    expect(replica.entries).toEqual(cluster.logAt(before));
  });

  test.each([
    ["keeps the timeline that the owner record names", 1],
    ["begins a new timeline if nothing tells whether the old one is its own", 2],
  ])("%s", async (_, timelines) => {
    const { site, cluster, leader } = await startedSite();
    await cluster.load(2);
    await leader.kill();
    if (timelines === 2) site.target.objects.delete("owner/0000000000000001");
    cluster.propose("put", 9);
    const restarted = cluster.elect(cluster.start());
    restarted.floor = cluster.log.length - 2;
    await site.run(1);
    expect(restarted.logged).toContainEqual(GAP);
    expect(new Set(await timelinesOf(site)).size).toBe(timelines);
  });

  test("is noticed when the target is emptied", async () => {
    const site = new TestSite();
    site.retentionMs = 200_000;
    const { cluster, leader } = await startedSite(site);
    await cluster.load(2);
    site.target.objects.clear();
    await site.run(55);
    await cluster.load(2);
    expect(leader.logged).toContainEqual(GAP);
    await expectWhole(site, cluster);
  });
});

describe("a loss", () => {
  const LOSS = expect.stringContaining("has lost a part of the backup");

  test.each(["busy", "idle"])(
    "of the log's end is refilled from the WAL while %s",
    async (load) => {
      const { site, cluster, leader } = await startedSite();
      await cluster.load(5);
      for (const name of site.names(/log/).slice(-2)) site.target.objects.delete(name);
      await (load === "busy" ? cluster.load(3) : site.run(14));
      expect(leader.logged).toContainEqual(LOSS);
      const { revision } = cluster;
      expect(leader.archiver.status).toMatchObject({ revision, errors: 1, gaps: 0 });
      await expectWhole(site, cluster);
    },
  );

  test("in the middle is reported until a new base makes up for it", async () => {
    const { site, cluster, leader } = await startedSite();
    await cluster.load(5);
    site.target.objects.delete(site.names(/log/)[2]!);
    const create = vi.spyOn(site.target, "create").mockRejectedValue(new Error("refused"));
    await site.run(8);
    expect(leader.archiver.status).toMatchObject({ revision: 0, gaps: 1, lastError: "refused" });
    create.mockRestore();
    await site.run(12);
    const { revision } = cluster;
    expect(leader.archiver.status).toMatchObject({ revision, gaps: 1, lastError: undefined });
    expect((await site.restore()).replica.entries).toEqual(cluster.log);
  });
});

describe("another history on the same URL", () => {
  test.each([
    ["a second cluster that is behind", 0, 0],
    ["a second cluster that is ahead", 0, 50],
    ["a rolled-back directory", 5, 0],
    ["a rolled-back directory that has written more", 5, 50],
    ["a copy of the directory", 1000, 0],
  ])("gets its own timeline: %s", async (_, shared, ahead) => {
    const { site, cluster } = await startedSite();
    await cluster.load(5);
    const other = new TestCluster(site, cluster.log.slice(0, shared));
    other.propose("put", ahead);
    other.elect(other.start());
    for (let i = 0; i < 4; i++) {
      other.propose("put", 2);
      await cluster.load(1);
    }
    for (const each of [cluster, other]) each.elect(each.start());
    other.propose("put");
    await cluster.load(2);
    const timelines = await timelinesOf(site);
    expect(timelines).toHaveLength(2);
    await expect(site.restore()).rejects.toThrow(
      new RegExp(`Choose one with --timeline:.*ends at revision ${cluster.revision}, 2027-`, "s"),
    );
    const restored = await Promise.all(timelines.map((id) => site.restore({ kind: "newest" }, id)));
    const logs = restored.map(({ replica }) => replica.entries);
    expect(logs).toEqual(expect.arrayContaining([cluster.log, other.log]));
    expect((await site.verify()).problems).toEqual([]);
  });

  test("may have another key", async () => {
    const { site, cluster } = await startedSite();
    await cluster.load(2);
    const [plain] = await timelinesOf(site);
    site.key = importKey(Buffer.alloc(32, 1));
    const second = await startedSite(site);
    expect(second.leader.archiver.status.gaps).toBe(0);
    site.key = undefined;
    expect((await site.restore({ kind: "newest" }, plain)).replica.entries).toEqual(cluster.log);
  });
});

describe("a deposed leader's late upload", () => {
  class Overwriting extends MemoryTarget {
    override create(name: string, bytes: Uint8Array) {
      this.objects.delete(name);
      return super.create(name, bytes);
    }
  }

  test.each([
    ["refuses it", MemoryTarget],
    ["overwrites", Overwriting],
  ])("leaves the log whole on a target that %s", async (_, Target) => {
    const { site, cluster } = await startedSite(new TestSite(new Target()));
    await cluster.load(2);
    const create = vi.spyOn(site.target, "create").mockRejectedValueOnce(new Error("timeout"));
    await cluster.load(1);
    const [name, bytes] = create.mock.calls[0]!;
    cluster.elect(cluster.start());
    cluster.propose("put", 10);
    await cluster.load(2);
    await site.target.create(name, bytes);
    await cluster.load(1);
    await expectWhole(site, cluster);
  });
});

describe("retention", () => {
  test("keeps the whole window, removes the rest, and nothing of others", async () => {
    const site = new TestSite();
    site.retentionMs = 20_000;
    const other = await startedSite(site);
    await other.cluster.load(2);
    await other.leader.archiver.stop();
    const others = site.names(/./);
    const { cluster } = await startedSite(site);
    const [own] = (await readCatalog(site.archive)).windows.slice(-1);
    const strays = ["notes.txt", `${own!.name}/log/00000000/0000/0001.bak`, `${own!.name}/parts/x`];
    for (const name of strays) site.target.objects.set(name, Buffer.from("mine"));
    for (let i = 0; i < 9; i++) {
      await cluster.load(9);
      const timeMs = site.clock.wallMs() - Math.min(site.retentionMs, 9_000 * i + 5_000);
      const { replica } = await site.restore({ kind: "time", timeMs }, own!.timeline);
      expect(replica.revision).toBe(cluster.times.findLastIndex((time) => time! <= timeMs));
    }
    expect(site.names(/./)).toEqual(expect.arrayContaining([...others, ...strays]));
    expect(site.names(new RegExp(own!.name)).length).toBeLessThan(55);
    const early = site.restore({ kind: "revision", revision: 5 }, own!.timeline);
    await expect(early).rejects.toThrow("revision 5 is before the backup, which begins at");
    const { problems } = await site.verify();
    expect(problems.map(({ object }) => object)).toEqual(strays.slice(1));
  });

  test("removes a window before a gap, and leaves a valid archive when interrupted", async () => {
    const site = new TestSite();
    site.retentionMs = 20_000;
    const { cluster, leader } = await startedSite(site);
    await cluster.load(25);
    const [old] = (await readCatalog(site.archive)).windows;
    cluster.propose("put", 5);
    leader.floor = cluster.log.length;
    const remove = site.target.remove.bind(site.target);
    let calls = 0;
    const failing = vi.spyOn(site.target, "remove");
    failing.mockImplementation((name) => (++calls % 3 ? remove(name) : Promise.reject("refused")));
    for (let i = 0; i < 8; i++) {
      await cluster.load(5);
      expect((await site.verify()).problems).toEqual([]);
    }
    failing.mockRestore();
    await cluster.load(12);
    expect(site.names(new RegExp(old!.name))).toEqual([]);
    await expectWhole(site, cluster);
  });

  test("may remove the base that a window ended with, once another has replaced it", async () => {
    const site = Object.assign(new TestSite(), { retentionMs: 20_000 });
    const { leader } = await startedSite(site);
    const [first] = site.names(/bases/);
    site.target.objects.delete(site.names(/parts/)[0]!);
    await site.run(60);
    expect(site.names(/bases/)).not.toContain(first);
    expect(leader.archiver.status.errors).toBe(1);
  });

  test("keeps the last base of an idle cluster", async () => {
    const site = new TestSite();
    site.retentionMs = 4_000;
    const { cluster } = await startedSite(site);
    await cluster.load(5);
    await site.run(20);
    expect(site.names(/bases/)).toHaveLength(1);
    await expectWhole(site, cluster);
  });
});

describe("a listing that lacks", () => {
  /** The oldest bases have expired and are gone, and three are left. */
  async function retained() {
    const target = new FaultyTarget();
    const site = Object.assign(new TestSite(target), { retentionMs: 40_000 });
    const { cluster } = await startedSite(site);
    await cluster.load(75);
    return { target, site, cluster };
  }

  test.each(["all bases", "the marker and the oldest base"])(
    "%s makes retention remove nothing",
    async (what) => {
      const { target, site, cluster } = await retained();
      site.retentionMs *= 3;
      await cluster.leader!.kill();
      cluster.leader!.revive();
      await site.run(1);
      const names = site.names(/./);
      const [bases, markers] = [site.names(/bases/), site.names(/^windows/)];
      const unlisted = what === "all bases" ? bases : [...markers, bases[0]];
      target.isUnlisted = (name) => unlisted.includes(name);
      await site.run(31);
      target.isUnlisted = () => false;
      await site.run(31);
      expect(site.names(/./)).toEqual(expect.arrayContaining(names));
    },
  );

  test("the older bases doesn't let a corrupt one take over from them", async () => {
    const { target, site } = await retained();
    const [oldest] = site.names(/bases/);
    const part = site.names(/parts/)[1]!;
    target.objects.set(part, Buffer.alloc(target.objects.get(part)!.length));
    target.isUnlisted = (name) => name === oldest;
    await site.run(20);
    target.isUnlisted = () => false;
    const { base } = parseName(oldest!) as { base: BaseId };
    const revision = base.revision + 1;
    expect((await site.restore({ kind: "revision", revision })).replica.revision).toBe(revision);
  });
});

test("runs of times cover each revision with few look-ups", () => {
  const timeOf = vi.fn((revision: number) =>
    revision >= 5_000 && revision < 7_001 ? undefined : Math.floor(revision / 3_000),
  );
  const runs = [
    [2_999, 0],
    [4_999, 1],
    [7_000, null],
    [8_999, 2],
    [9_000, 3],
  ];
  expect(timeRuns({ first: 10, last: 9_000 }, timeOf)).toEqual(runs);
  expect(timeOf.mock.calls.length).toBeLessThan(150);
});
