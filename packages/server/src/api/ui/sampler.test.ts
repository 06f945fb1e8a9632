import { SimulatedClock } from "@kvorum/base";
import { expect, it } from "vitest";
import { uiLimits } from "./limits.ts";
import { Sampler } from "./sampler.ts";
import { asker, fakeCluster } from "./testing/fake-cluster.ts";

/** A member that works evenly: 50 puts and one commit of 1 to 2 ms between two readings. */
function workingMember() {
  let readings = 0;
  const metrics = () => {
    const done = readings++;
    const commits = "etcd_disk_backend_commit_duration_seconds";
    return [
      'etcd_server_go_version{server_go_version="go1.26"} 1',
      `etcd_mvcc_put_total ${done * 50}`,
      `${commits}_bucket{le="0.001"} 0`,
      `${commits}_bucket{le="0.002"} ${done}`,
      `${commits}_bucket{le="+Inf"} ${done}`,
      `${commits}_sum ${done * 0.0015}`,
      `${commits}_count ${done}`,
      "process_resident_memory_bytes 1e+08",
    ].join("\n");
  };
  return { id: 1n, name: "a", status: {}, metrics, readings: () => readings };
}

it("reads the metrics as long as a console is open", async () => {
  const clock = new SimulatedClock();
  const member = workingMember();
  const sampler = new Sampler(fakeCluster([member]), clock);
  const first = await sampler.samplesAfter(asker, 0);
  expect(first.members).toMatchObject([{ name: "a", engine: "bbolt", samples: [] }]);
  await clock.run(2 * uiLimits.sampleIntervalMs);
  const { members } = await sampler.samplesAfter(asker, 0);
  expect(members[0]!.samples).toHaveLength(2);
  expect(members[0]!.samples[1]).toEqual({
    timeMs: clock.wallMs(),
    putsPerSecond: 10,
    deletesPerSecond: 0,
    rangesPerSecond: 0,
    txnsPerSecond: 0,
    requests: null,
    logSyncs: null,
    memoryBytes: 1e8,
    sizeBytes: null,
    commits: { count: 1, meanMs: expect.closeTo(1.5), p99Ms: expect.closeTo(1.99) },
  });
  const newer = await sampler.samplesAfter(asker, members[0]!.samples[0]!.timeMs);
  expect(newer.members[0]!.samples).toHaveLength(1);

  await clock.run(2 * uiLimits.unseenMs);
  const read = member.readings();
  await clock.run(uiLimits.unseenMs);
  expect(member.readings()).toBe(read);
  expect(read).toBeLessThan(2 + (1.2 * uiLimits.unseenMs) / uiLimits.sampleIntervalMs);
});

it("reads the others at every interval while one member does not respond", async () => {
  const clock = new SimulatedClock();
  const [member, frozen] = [workingMember(), { ...workingMember(), id: 2n }];
  const sampler = new Sampler(fakeCluster([member, frozen]), clock);
  await sampler.samplesAfter(asker, 0);
  frozen.metrics = () => new Promise(() => {}) as never;
  await clock.run(3 * uiLimits.sampleIntervalMs);
  expect(member.readings()).toBe(4);
});
