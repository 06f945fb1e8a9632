import { describe, expect, onTestFinished, test, vi } from "vitest";
import { asBackupError, BackupError } from "../backup-error.ts";
import { backupLimits } from "../limits.ts";
import { startedSite, TestCluster, TestSite } from "../testing/cluster.ts";
import { listArchive } from "./catalog.ts";

const HOUR_MS = 3_600_000;

/** As releases up to 0.2.0 wrote them. */
async function removeHints(site: TestSite) {
  for (const name of site.names(/log/)) {
    const { header, body } = await site.archive.read(name);
    const old = { ...(header as object), steadyFrom: undefined };
    site.target.objects.set(name, site.archive.seal(name, old, [body]));
  }
}

/** Three puts a second. The clock is wrong from revision 20 to 49, and a base is taken then. */
async function withWrongClock(skewMs: number) {
  const { site, cluster, leader } = await startedSite();
  await cluster.load(6);
  site.clock.jumpWall(1);
  leader.machine.setSkew(skewMs);
  site.clock.jumpWall(1);
  await cluster.load(5);
  leader.rules.release = "2";
  await cluster.load(5);
  leader.machine.setSkew(0);
  site.clock.jumpWall(1);
  await cluster.load(12);
  return { site, cluster };
}

describe.each(["this build", "0.2.0"])("in an archive of %s", (writer) => {
  test.each([5_000, -5_000, HOUR_MS, -HOUR_MS, 9_000 * HOUR_MS, -9_000 * HOUR_MS])(
    "a clock that was off by %i ms is shown, and misleads no restore",
    async (skewMs) => {
      const { site, cluster } = await withWrongClock(skewMs);
      if (writer === "0.2.0") await removeHints(site);
      const revisions = skewMs > 0 ? [49, 52] : [19, 22];
      for (const { clockSteps } of [await listArchive(site.archive), await site.verify()]) {
        expect(clockSteps.map(({ from, to }) => [from.revision, to.revision])).toEqual([revisions]);
      }
      const restored: number[] = [];
      for (let revision = 4; revision < cluster.revision; revision += 3) {
        const timeMs = cluster.times[revision]! + 500;
        const result = await site.restore({ kind: "time", timeMs }).catch(asBackupError);
        if (result instanceof BackupError)
          expect(result.message).toMatch(/ambiguous.*--to-revision/);
        else expect(restored.push(revision) && result.replica.revision).toBe(revision);
      }
      // What lies on the far side of the jump is never in doubt.
      expect(restored).toContain(skewMs > 0 ? 4 : 79);
      expect(site.warnings).toEqual(restored.map(() => expect.stringContaining("run backwards")));
    },
  );
});

test("a refusal names the revision of each moment with that time", async () => {
  const { site, cluster } = await withWrongClock(HOUR_MS);
  const restore = site.restore({ kind: "time", timeMs: cluster.times[70]! + 500 });
  await expect(restore).rejects.toThrow("by the recorded times it was revision 19 or 70");
});

test("a writer's clock that is still ahead shows against the reader's", async () => {
  const { site, cluster, leader } = await startedSite();
  await cluster.load(3);
  leader.machine.setSkew(HOUR_MS);
  await cluster.load(5);
  const restore = site.restore({ kind: "time", timeMs: site.clock.wallMs() - 1_000 });
  await expect(restore).rejects.toThrow(/is ambiguous: .* any of 13 to 25/);
});

test("with a steady clock, list reads a few segments of a long log", async () => {
  const { site, cluster } = await startedSite();
  await cluster.load(100);
  const read = vi.spyOn(site.target, "read");
  expect(await listArchive(site.archive)).toMatchObject({ clockSteps: [], partlySearched: [] });
  expect(read.mock.calls.length).toBeLessThan(8);
});

test("list says so if it stops searching a long log of 0.2.0", async () => {
  const { site } = await withWrongClock(HOUR_MS);
  await removeHints(site);
  const { listedSegmentsMax } = backupLimits;
  onTestFinished(() => void Object.assign(backupLimits, { listedSegmentsMax }));
  Object.assign(backupLimits, { listedSegmentsMax: 5 });
  expect((await listArchive(site.archive)).partlySearched).toHaveLength(1);
});

test("a clock that steps back right after the first base misleads no restore", async () => {
  const { site, cluster, leader } = await startedSite();
  leader.machine.setSkew(-40_000);
  site.clock.jumpWall(1);
  await cluster.load(5);
  leader.machine.setSkew(0);
  site.clock.jumpWall(1);
  await cluster.load(5);
  expect((await site.verify()).clockSteps).toHaveLength(1);
  const restoring = site.restore({ kind: "time", timeMs: cluster.times[7]! + 500 });
  await expect(restoring).rejects.toThrow(/ambiguous.*--to-revision/);
});

test("a base that took long to open is no step of the clock", async () => {
  const site = new TestSite();
  const cluster = new TestCluster(site);
  const leader = cluster.elect(cluster.start());
  leader.whileBaseOpens = () => {
    leader.whileBaseOpens = () => {};
    cluster.propose("put", 3);
    site.clock.advance(20_000);
  };
  await site.run(1);
  await cluster.load(5);
  const [window] = (await site.archive.windows()).keys();
  const [base] = await site.archive.bases(window!, 0);
  expect(base!.timeMs - cluster.times[2]!).toBe(20_000);
  expect((await site.verify()).clockSteps).toEqual([]);
});
