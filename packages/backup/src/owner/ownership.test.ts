import { describe, expect, test, vi } from "vitest";
import { Archive } from "../archive.ts";
import { importKey } from "../format/key.ts";
import { readCatalog } from "../read/catalog.ts";
import { findNewest, forecastRestore } from "../read/find-newest.ts";
import {
  startedSite,
  TestCluster,
  TestMachine,
  type TestMember,
  TestSite,
} from "../testing/cluster.ts";
import { FaultyTarget } from "../testing/faulty-target.ts";
import { type Evidence, judgeServing } from "./fence.ts";
import { readOwner } from "./owner.ts";
import { endOfOpening, type TakeOver, takeOver } from "./take-over.ts";

const ownerOf = async ({ archive }: TestSite) => (await readOwner(archive))!;
const roleOf = ({ archiver }: TestMember) => archiver.ownership.role?.kind;
const ownerNames = ({ target }: TestSite) =>
  [...target.objects.keys()].filter((name) => name.startsWith("owner/"));

/** The state that a restore at a start would take, or why it waits. */
async function forecast(site: TestSite) {
  const { outcome } = await forecastRestore(site.archive);
  if (outcome instanceof Error) return outcome.message;
  return (await site.restore({ kind: "newest" }, outcome.timeline)).replica.entries;
}

async function staged(site: TestSite): Promise<TakeOver & { log: string[] }> {
  const newest = await findNewest(site.archive, await readOwner(site.archive));
  const { replica } = await site.restore({ kind: "newest" }, newest.timeline);
  const id = `r${site.proposals++}`;
  const restore = { revision: replica.revision, stateTimeMs: null, timeMs: site.clock.wallMs() };
  const own = { id, signer: id, opening: [Buffer.from(id)], log: [...replica.entries, id] };
  return { ...own, newest, restore, authRevision: replica.authRevision, jump: 0 };
}

/** A restore at a start, whose WAL begins after the opening. */
async function restoreAtStart(site: TestSite, machine = new TestMachine(site.clock)) {
  const taking = await staged(site);
  expect(await takeOver(site.archive, taking)).toBe(true);
  const cluster = new TestCluster(site, taking.log);
  const restoredEnd = endOfOpening(taking);
  Object.assign(cluster, { id: taking.id, jump: site.proposals, restoredEnd });
  const leader = Object.assign(cluster.start(machine), { floor: restoredEnd.index + 1 });
  return { cluster, leader: cluster.elect(leader) };
}

function restoreByHand(site: TestSite, from: TestCluster) {
  const cluster = Object.assign(new TestCluster(site, [...from.log]), { jump: site.proposals });
  return { cluster, leader: cluster.elect(cluster.start()) };
}

function diskless(site: TestSite): TestMachine {
  return Object.assign(new TestMachine(site.clock), { restores: true });
}

/** Lets the member begin to serve. @returns what it has decided after the wait of a start */
async function admitted({ archiver, cluster }: TestMember) {
  const admitting = archiver.fence.admit(() => {});
  await cluster.site.run(3);
  await admitting;
  return archiver.fence.serving;
}

const proposalsOf = (cluster: TestCluster) =>
  cluster.log.slice(0, cluster.log.findLastIndex(Boolean) + 1);

describe("the signs of life", () => {
  test("come every ten seconds from an idle cluster, and don't pile up", async () => {
    const { site, cluster } = await startedSite();
    for (const _ of [1, 2]) cluster.start();
    await site.run(20);
    const before = (await ownerOf(site)).number;
    await site.run(600);
    expect([(await ownerOf(site)).number - before, ownerNames(site).length]).toEqual([60, 2]);
  });

  test.each(["is gone", "can't reach the target"])("go on if the leader %s", async (fault) => {
    const site = new TestSite();
    const cluster = new TestCluster(site);
    const view = Object.assign(new FaultyTarget(), { objects: site.target.objects });
    const machine = new TestMachine(site.clock);
    machine.archive = new Archive({ ...site, target: view });
    const leader = cluster.elect(cluster.start(machine));
    cluster.start();
    await site.run(25);
    view.isDown = true;
    if (fault === "is gone") {
      cluster.elect(undefined);
      await leader.kill();
    }
    for (let round = 0; round < 5; round++) {
      const { number } = await ownerOf(site);
      await site.run(22);
      expect((await ownerOf(site)).number).toBeGreaterThan(number);
    }
  });

  test("can be read without the key, and go on when the target is full", async () => {
    const target = new FaultyTarget();
    const { site, cluster } = await startedSite(new TestSite(target, importKey(Buffer.alloc(32))));
    await site.run(30);
    target.quotaBytes = target.usedBytes + 8;
    const { number } = await ownerOf(site);
    await site.run(30);
    site.key = undefined;
    expect(await ownerOf(site)).toMatchObject({ number: number + 3, cluster: { id: cluster.id } });
  });
});

describe("a second cluster", () => {
  test("keeps a timeline of its own, which makes a restore wait until a claim", async () => {
    const { site, cluster, leader } = await startedSite();
    const other = new TestCluster(site);
    const guest = other.elect(other.start());
    await other.load(60);
    expect([roleOf(leader), roleOf(guest)]).toEqual(["owner", "guest"]);
    expect(await forecast(site)).toMatch(/another cluster has written .*kvorumctl backup claim/);
    await leader.archiver.claim();
    expect(await forecast(site)).toEqual(proposalsOf(cluster));
    await other.load(1);
    expect(await forecast(site)).toMatch(/another cluster has written/);
    await guest.archiver.claim();
    await site.run(11);
    expect([roleOf(leader), await forecast(site)]).toEqual(["guest", proposalsOf(other)]);
    // Nothing but a restore at a start fences.
    expect(await admitted(leader)).toBe("yes");
  });

  test("that began empty never claims by itself", async () => {
    const { site, leader } = await startedSite();
    await leader.kill();
    const other = new TestCluster(site);
    const guest = other.elect(other.start());
    await site.run(90);
    expect(roleOf(guest)).toBe("guest");
  });

  test("that is a copy of the owner's disks becomes a guest", async () => {
    const { site, cluster, leader } = await startedSite();
    const copy = Object.assign(new TestCluster(site, [...cluster.log]), { id: cluster.id });
    await cluster.load(12);
    const guest = copy.elect(copy.start());
    await copy.load(40);
    expect([roleOf(leader), roleOf(guest)]).toEqual(["owner", "guest"]);
  });

  test("is a guest of a corrupt record, which a claim replaces", async () => {
    const { site, cluster, leader } = await startedSite();
    site.target.objects.set(ownerNames(site).at(-1)!, Buffer.from("corrupt"));
    await cluster.load(12);
    expect([roleOf(leader), await forecast(site)]).toEqual([
      "guest",
      expect.stringMatching(/cut off/),
    ]);
    await leader.archiver.claim();
    expect(await forecast(site)).toEqual(proposalsOf(cluster));
  });
});

describe("a cluster that was restored by hand", () => {
  test("claims after 30 seconds of successful reads", async () => {
    const { site, cluster: old, leader: former } = await startedSite();
    await former.kill();
    const { cluster, leader } = restoreByHand(site, old);
    await site.run(25);
    site.target.isDown = true;
    await site.run(40);
    site.target.isDown = false;
    await site.run(29);
    expect(roleOf(leader)).toBe("guest");
    await site.run(3);
    expect([roleOf(leader), await forecast(site)]).toEqual(["owner", proposalsOf(cluster)]);
  });

  test("beside a live owner waits for its release, also after a restart or with a new leader", async () => {
    const site = new TestSite();
    const production = new TestCluster(site);
    let owner = production.elect(production.start(diskless(site)));
    await site.run(1);
    const { cluster: drill, leader: first } = restoreByHand(site, production);
    await site.run(15);
    for (const member of [owner, first]) await member.kill();
    first.revive();
    await site.run(40);
    const leader = drill.elect(drill.start());
    await site.run(40);
    expect(roleOf(leader)).toBe("guest");
    owner = owner.revive();
    await site.run(2);
    await owner.archiver.stop();
    await site.run(45);
    // Its data are older than what the owner may have written meanwhile.
    expect([roleOf(leader), await forecast(site)]).toEqual([
      "owner",
      expect.stringMatching(/another/),
    ]);
  });

  test("never takes back what a person has given to another", async () => {
    const { site, cluster, leader } = await startedSite();
    cluster.jump = 0;
    const { leader: restored } = restoreByHand(site, cluster);
    await site.run(2);
    await restored.archiver.claim();
    await leader.archiver.claim();
    await leader.kill();
    await site.run(90);
    expect(roleOf(restored)).toBe("guest");
  });
});

describe("a restore at a start", () => {
  test("can be restored again from its first write on, without a base", async () => {
    const { site, cluster: first, leader: former } = await startedSite();
    await first.load(3);
    let leader = former;
    for (const _ of [1, 2, 3]) {
      await leader.kill();
      const restored = await restoreAtStart(site);
      leader = restored.leader;
      await restored.cluster.load(1);
      expect(await forecast(site)).toEqual(proposalsOf(restored.cluster));
    }
    expect([site.names(/bases/).length, (await site.verify()).problems]).toEqual([1, []]);
    expect((await ownerOf(site)).restores).toHaveLength(3);
  });

  test("lets the past expire, however short each cluster lives", async () => {
    const site = Object.assign(new TestSite(), { retentionMs: 60_000 });
    let { cluster, leader } = await startedSite(site);
    for (let round = 0; round < 8; round++) {
      await cluster.load(1);
      await site.run(24);
      await leader.kill();
      ({ cluster, leader } = await restoreAtStart(site));
    }
    await expect(site.restore({ kind: "revision", revision: 2 })).rejects.toThrow(
      "before the backup",
    );
  });

  test("wins alone, and loses to a sign or an upload that has come meanwhile", async () => {
    const { site, cluster, leader } = await startedSite();
    for (const goOn of [() => cluster.load(1), () => site.run(10)]) {
      const late = await staged(site);
      await goOn();
      expect(await takeOver(site.archive, late)).toBe(false);
    }
    await site.run(11);
    expect([roleOf(leader), await forecast(site)]).toEqual(["owner", proposalsOf(cluster)]);
    const rivals = [await staged(site), await staged(site)];
    const outcomes = await Promise.all(rivals.map((rival) => takeOver(site.archive, rival)));
    expect(outcomes.toSorted()).toEqual([false, true]);
  });

  test.each(["an owner", "no owner"])(
    "of an archive with %s fences a cluster at rest",
    async (has) => {
      const { site, cluster, leader } = await startedSite();
      await cluster.load(2);
      await leader.kill();
      if (has === "no owner") for (const name of ownerNames(site)) site.target.objects.delete(name);
      const restored = await restoreAtStart(site);
      let late = leader.revive();
      await cluster.load(2);
      expect(await admitted(late)).toBe("fenced");
      expect(late.archiver.fence.reason).toMatch(/empty their data directories.*backup claim/);
      await restored.cluster.load(2);
      await late.archiver.stop();
      expect(await forecast(site)).toEqual(proposalsOf(restored.cluster));
      // It remembers the fence when the target is down.
      site.target.isDown = true;
      late = late.revive();
      expect(await admitted(late)).toBe("fenced");
      site.target.isDown = false;
      await late.archiver.claim();
      await cluster.load(12);
      expect([late.archiver.fence.serving, await forecast(site)]).toEqual([
        "yes",
        proposalsOf(cluster),
      ]);
      expect(await admitted(restored.leader)).toBe("yes");
    },
  );

  test("leaves a cluster serving that has served before, also through a rolling restart", async () => {
    const { site, cluster, leader } = await startedSite();
    let members = [leader, cluster.start()];
    for (const member of members) expect(await admitted(member)).toBe("yes");
    const restored = await restoreAtStart(site);
    await restored.cluster.load(1);
    await cluster.load(12);
    for (const i of [0, 1]) {
      await members[i]!.kill();
      members = members.with(i, members[i]!.revive());
      expect([await admitted(members[i]!), roleOf(members[i]!)]).toEqual(["yes", "fenced"]);
    }
    const { timeline } = await ownerOf(site);
    const { replica } = await site.restore({ kind: "newest" }, timeline!);
    expect(replica.entries).toEqual(proposalsOf(restored.cluster));
    expect(await forecast(site)).toMatch(/another cluster has written/);
  });

  test.each([true, false])("is noticed late, with the flag %s", async (restores) => {
    const { site, leader } = await startedSite();
    await leader.kill();
    await restoreAtStart(site);
    site.target.isDown = true;
    leader.machine.restores = restores;
    const late = leader.revive();
    expect(await admitted(late)).toBe(restores ? "unchecked" : "yes");
    site.target.isDown = false;
    await site.run(2);
    expect(late.archiver.fence.serving).toBe(restores ? "fenced" : "yes");
  });
});

test.each<[Partial<Evidence>, string]>([
  [{ hasWaited: false }, "starting"],
  [{ hasWaited: false, readsFence: false }, "yes"],
  [{ hasWaited: false, readsFence: true }, "starting"],
  [{ hasWaited: false, readsFence: true, doesPeerServe: true }, "yes"],
  [{ knowsOfFence: true }, "fenced"],
  [{ knowsOfFence: true, serving: "unchecked", restores: true }, "fenced"],
  [{ readsFence: true, serving: "yes" }, "yes"],
])("a member with the evidence %o is %s", (evidence, serving) => {
  const none = { knowsOfFence: false, doesPeerServe: false, restores: false, hasWaited: true };
  expect(judgeServing({ ...none, serving: "starting", readsFence: undefined, ...evidence })).toBe(
    serving,
  );
});

describe("a clean stop", () => {
  async function stopped(member: TestMember) {
    let outcome: unknown;
    member.archiver.stop().then(
      () => (outcome = "stopped"),
      (error: Error) => (outcome = error.message),
    );
    await vi.waitFor(
      () => {
        member.cluster.site.clock.advance(100);
        expect(outcome).toBeDefined();
      },
      { interval: 1, timeout: 60_000 },
    );
    return outcome;
  }

  test.each([
    [true, 1, true],
    [false, 1, false],
    [true, 2, false],
  ])("with the flag %s and %d members releases: %s", async (restores, members, isReleased) => {
    const site = new TestSite();
    const cluster = new TestCluster(site);
    const machine = Object.assign(new TestMachine(site.clock), { restores });
    const leader = cluster.elect(cluster.start(machine));
    if (members === 2) cluster.start();
    cluster.propose("put", 3);
    await leader.archiver.stop();
    expect([(await ownerOf(site)).isReleased, await forecast(site)]).toEqual([
      isReleased,
      proposalsOf(cluster),
    ]);
    leader.revive();
    await site.run(1);
    expect((await ownerOf(site)).isReleased).toBe(false);
  });

  test.each([true, false])("names what it can't upload, with the flag %s", async (restores) => {
    const site = new TestSite();
    const cluster = new TestCluster(site);
    const leader = cluster.elect(
      cluster.start(Object.assign(new TestMachine(site.clock), { restores })),
    );
    await cluster.load(1);
    cluster.propose("put", 3);
    site.target.isDown = true;
    const lack = expect.stringContaining("last entries: revisions 5 to 7");
    expect(await stopped(leader)).toEqual(restores ? lack : "stopped");
    expect(leader.logged).toContainEqual(lack);
    site.target.isDown = false;
    expect((await ownerOf(site)).isReleased).toBe(false);
  });

  test("outlasts a short outage before it releases", async () => {
    const site = new TestSite();
    const cluster = new TestCluster(site);
    const leader = cluster.elect(cluster.start(diskless(site)));
    await site.run(1);
    cluster.propose("put", 3);
    site.target.isDown = true;
    site.clock.after(1_000, () => {
      site.target.isDown = false;
    });
    expect([await stopped(leader), (await ownerOf(site)).isReleased]).toEqual(["stopped", true]);
  });
});

test("a guest keeps one timeline too, whichever member leads", async () => {
  const { site } = await startedSite();
  const cluster = new TestCluster(site);
  cluster.elect(cluster.start());
  await cluster.load(2);
  site.target.isDown = true;
  await cluster.load(3);
  const joiner = Object.assign(cluster.start(), { floor: cluster.log.length });
  cluster.elect(joiner);
  site.target.isDown = false;
  await cluster.load(3);
  const { windows } = await readCatalog(site.archive);
  expect([windows.length, new Set(windows.map(({ timeline }) => timeline)).size]).toEqual([3, 2]);
});
