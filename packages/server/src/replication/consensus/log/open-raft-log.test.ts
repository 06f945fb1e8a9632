import { MemoryFileSystem, SimulatedClock } from "@kvorum/base";
import { expect, test } from "vitest";
import type { ClusterMember } from "../../../shared/cluster/cluster-member.ts";
import { recordingLogger } from "../../../shared/observe/testing/recording-logger.ts";
import type { ReplicationOptions } from "../../replication-options.ts";
import { createJoiningRaftLog } from "./open-raft-log.ts";

test("a WAL write that takes more than a second is logged in etcd's words", async () => {
  const [clock, lines] = [new SimulatedClock(), [] as unknown[]];
  const timed = { observe() {} };
  const options = {
    clock,
    fs: new MemoryFileSystem({ seed: 1 }),
    unsafeNoSync: false,
    metrics: { histograms: { walSync: timed, walWrite: timed } },
    logger: recordingLogger((...line) => lines.push(line)),
  } as unknown as ReplicationOptions;
  const self = { id: 1n } as ClusterMember;
  const { wal } = await createJoiningRaftLog(options, "/wal", { clusterId: 1n, self });
  for (const tookMs of [1_000, 1_500]) {
    const written = wal.append({ term: tookMs, vote: 0n, commit: 0 }, [], { sync: true });
    clock.stall(tookMs);
    await written;
  }
  await wal.close();
  expect(lines).toEqual([["warn", "slow fdatasync", { took: "1.5s", "expected-duration": "1s" }]]);
});
