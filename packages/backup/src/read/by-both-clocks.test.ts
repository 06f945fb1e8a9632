import { describe, expect, test, vi } from "vitest";
import { TestCluster, TestSite } from "../testing/cluster.ts";

const HOUR_MS = 3_600_000;

/** The target's clock is right, in whole seconds, and the leader's is off from its start. */
async function startedWith(skewMs: number) {
  const site = new TestSite();
  site.target.wallMs = () => site.clock.wallMs() - (site.clock.wallMs() % 1000);
  const cluster = new TestCluster(site);
  const leader = cluster.elect(cluster.start());
  leader.machine.setSkew(skewMs);
  await site.run(1);
  /** One put, with idle time on both sides. @returns its true time */
  const putAlone = async () => {
    await site.run(20);
    cluster.propose("put");
    await site.run(20);
    return cluster.times.at(-1)!;
  };
  const revisionAt = async (timeMs: number) =>
    (await site.restore({ kind: "time", timeMs })).replica.revision;
  return { site, cluster, leader, putAlone, revisionAt };
}

describe("a leader's clock that never steps", () => {
  test.each([
    [
      -8_000,
      -3_000,
      /8s behind .* leader's clock it was revision 2, .* target's about revision 1;/,
    ],
    [
      8_000,
      3_000,
      /7s ahead of .* leader's clock it was revision 1, .* target's about revision 2;/,
    ],
    [-HOUR_MS, -3_000, /clock it was not restorable .* target's about revision 1;/],
    [HOUR_MS, 3_000, /clock it was not restorable .* target's about revision 2;/],
  ])("and is off by %i ms refuses %i ms from a write", async (skewMs, afterMs, message) => {
    const { putAlone, revisionAt } = await startedWith(skewMs);
    const timeMs = await putAlone();
    await putAlone();
    await expect(revisionAt(timeMs + afterMs)).rejects.toThrow(message);
  });

  test.each([-8_000, 8_000])("and is off by %i ms restores where both agree", async (skewMs) => {
    const { putAlone, revisionAt } = await startedWith(skewMs);
    const timeMs = await putAlone();
    await putAlone();
    expect([await revisionAt(timeMs - 9_000), await revisionAt(timeMs + 9_000)]).toEqual([1, 2]);
  });

  test("and is a little behind refuses nothing, and gives no later write", async () => {
    const { cluster, revisionAt } = await startedWith(-1_800);
    await cluster.load(10);
    expect(await revisionAt(cluster.times[16]! - 100)).toBe(13);
  });

  test("doesn't make a base pass for earlier", async () => {
    const { site, cluster, revisionAt } = await startedWith(-8_000);
    await site.run(20);
    cluster.propose("put");
    const timeMs = site.clock.wallMs() - 3_000;
    cluster.leader!.rules.release = "2";
    await site.run(20);
    cluster.propose("put");
    await site.run(1);
    expect(site.names(/bases/)).toHaveLength(2);
    await expect(revisionAt(timeMs)).rejects.toThrow("by the target's about revision 1;");
  });
});

test.each(["runs on", "restarts"])(
  "a slow clock that is set right during an outage still counts, if the leader %s",
  async (what) => {
    const { site, cluster, leader, putAlone, revisionAt } = await startedWith(-8_000);
    await putAlone();
    site.target.isDown = true;
    await putAlone();
    const timeMs = await putAlone();
    leader.machine.setSkew(0);
    if (what === "restarts") {
      await leader.kill();
      leader.revive();
    }
    site.target.isDown = false;
    await putAlone();
    await putAlone();
    await putAlone();
    await expect(revisionAt(timeMs - 3_000)).rejects.toThrow("by the target's about revision 3;");
    expect(await revisionAt(cluster.times[6]! + 1_000)).toBe(6);
  },
);

test("neither a late upload nor a slow response passes for a wrong clock", async () => {
  const { site, putAlone, revisionAt } = await startedWith(0);
  site.target.isDown = true;
  const timeMs = await putAlone();
  site.target.isDown = false;
  vi.spyOn(site.target, "readClock").mockImplementationOnce(async () => {
    site.clock.advance(8_000);
    const readMs = site.clock.wallMs();
    site.clock.advance(8_000);
    return readMs;
  });
  await putAlone();
  expect([await revisionAt(timeMs - 1), await revisionAt(timeMs)]).toEqual([1, 2]);
});
