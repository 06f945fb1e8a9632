import { describe, expect, test } from "vitest";
import { readCatalog } from "../read/catalog.ts";
import { startedSite, TestCluster, TestMachine, TestSite } from "../testing/cluster.ts";
import { FaultyTarget } from "../testing/faulty-target.ts";

const DAY_MS = 86_400_000;
const HOLD = expect.stringContaining("expired only by the wall clock");

/** A cluster that runs for a few seconds each day, under the default retention of seven days. */
async function afterDays(days: number) {
  const started = await startedSite();
  await runDays(started.cluster, days);
  return started;
}

async function runDays(cluster: TestCluster, days: number) {
  for (let day = 0; day < days; day++) {
    cluster.site.clock.jumpWall(DAY_MS);
    await cluster.load(3);
    await cluster.leader!.kill();
    cluster.leader!.revive();
    await cluster.load(3);
  }
}

describe("a clock that is far ahead", () => {
  test("removes nothing, however often the member starts with it", async () => {
    const { site, cluster } = await afterDays(6);
    const names = site.names(/bases/);
    for (const years of [1, 1, 0, 2, 0, 3, 4]) {
      cluster.leader!.machine.setSkew(years * 365 * DAY_MS);
      await cluster.leader!.kill();
      const started = cluster.leader!.revive();
      await cluster.load(4);
      expect(site.names(/bases/)).toEqual(expect.arrayContaining(names));
      if (years > 0) expect(started.logged).toContainEqual(HOLD);
    }
  });

  test("doesn't put off the daily base", async () => {
    const { site, cluster, leader } = await startedSite();
    leader.machine.setSkew(365 * DAY_MS);
    await cluster.load(3);
    leader.machine.setSkew(0);
    await cluster.load(3);
    const { length } = site.names(/bases/);
    await runDays(cluster, 2);
    expect(site.names(/bases/)).toHaveLength(length + 2);
  });
});

test("a base from a clock that was behind doesn't pass for old", async () => {
  const { site, cluster } = await afterDays(3);
  const names = site.names(/bases/);
  cluster.leader!.machine.setSkew(-365 * DAY_MS);
  await cluster.load(3);
  cluster.leader!.machine.setSkew(0);
  await runDays(cluster, 1);
  expect(site.names(/bases/)).toHaveLength(names.length + 2);
});

test.each(["runs on", "restarts", "is replaced"])(
  "any number of jumps ahead removes nothing, if the leader %s after each",
  async (what) => {
    const { site, cluster } = await startedSite();
    for (let jump = 0; jump < 20; jump++) {
      site.clock.jumpWall(2 * DAY_MS);
      const leader = cluster.leader!;
      if (what !== "runs on") await leader.kill();
      if (what === "restarts") leader.revive();
      if (what === "is replaced") cluster.elect(cluster.start());
      await cluster.load(3);
    }
    expect(site.names(/bases/)).toHaveLength(21);
    expect((await site.restore({ kind: "revision", revision: 2 })).replica.revision).toBe(2);
  },
);

test.each([7, 20, 25])("bases expire although no member lives beyond %i s", async (seconds) => {
  const site = Object.assign(new TestSite(), { retentionMs: 40_000 });
  const { cluster } = await startedSite(site);
  for (let lived = 0; lived < 200; lived += seconds) {
    await cluster.load(seconds);
    await cluster.leader!.kill();
    cluster.elect(cluster.start());
  }
  expect(site.names(/bases/).length).toBeLessThan(5);
  const timeMs = site.clock.wallMs() - site.retentionMs;
  const { replica } = await site.restore({ kind: "time", timeMs });
  expect(replica.revision).toBe(cluster.times.findLastIndex((time) => time! <= timeMs));
});

test("a clock step changes no lag", async () => {
  const { site, cluster, leader } = await startedSite();
  site.target.isDown = true;
  await cluster.load(3);
  leader.machine.setSkew(-DAY_MS);
  expect(leader.archiver.lagMs).toBe(2_000);
});

describe("a full target after a gap", () => {
  /** Three bases. The leader has stopped, and its next start has a shorter retention. */
  async function filled() {
    const target = new FaultyTarget();
    const { site, cluster, leader } = await startedSite(new TestSite(target));
    for (const release of ["2", "1"]) {
      await cluster.load(12);
      leader.rules.release = release;
    }
    await cluster.load(12);
    target.quotaBytes = target.usedBytes;
    await cluster.load(3);
    expect(leader.archiver.status.lastError).toContain("shorten --backup-retention");
    await leader.kill();
    leader.floor = cluster.log.length;
    site.retentionMs = 10_000;
    return { target, site, cluster, leader };
  }

  test("frees itself after a restart with a shorter retention", async () => {
    const { site, cluster, leader } = await filled();
    const { archiver } = leader.revive();
    await site.run(15);
    expect(archiver.status).toMatchObject({ revision: cluster.revision, gaps: 1 });
    const { windows } = await readCatalog(site.archive);
    expect(new Set(windows.map(({ timeline }) => timeline)).size).toBe(1);
  });

  test.each(["lost", "corrupt"])(
    "says what helps if the member's state is %s, and nobody owns the archive",
    async (how) => {
      const { site, leader, target } = await filled();
      for (const name of target.objects.keys())
        if (name.startsWith("owner/")) target.objects.delete(name);
      target.quotaBytes = target.usedBytes;
      const { fs } = leader.machine;
      const text = (await fs.readFile("/backup-state")).toString();
      await fs.remove("/backup-state");
      if (how === "corrupt")
        await fs.writeFile("/backup-state", Buffer.from(text.replace('Ms":', 'Ms":9')));
      const names = site.names(/./);
      const { archiver } = leader.revive();
      await site.run(40);
      expect(site.names(/./)).toEqual(names);
      expect(archiver.status.lastError).toMatch(/full, .*: add space, or remove an old timeline$/);
    },
  );

  test("is not touched by a copy of the member, once the original has gone on", async () => {
    const { target, site, cluster, leader } = await filled();
    const machine = new TestMachine(site.clock);
    await machine.fs.writeFile("/backup-state", await leader.machine.fs.readFile("/backup-state"));
    const copy = new TestCluster(site, [...cluster.log]);
    copy.propose("put", 50);
    [target.quotaBytes, leader.floor, site.retentionMs] = [Number.POSITIVE_INFINITY, 1, DAY_MS];
    leader.revive();
    await cluster.load(3);
    const names = site.names(/./);
    [target.quotaBytes, site.retentionMs] = [target.usedBytes, 10_000];
    copy.elect(copy.start(machine)).floor = copy.log.length - 1;
    await site.run(40);
    expect(site.names(/./)).toEqual(names);
  });
});
