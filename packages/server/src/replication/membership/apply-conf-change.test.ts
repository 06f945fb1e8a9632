import { SimulatedClock } from "@kvorum/base";
import { type ConfChange, ConfChangeType } from "@kvorum/raft";
import { expect, test } from "vitest";
import { Cluster } from "../../shared/cluster/cluster.ts";
import { memberToJson } from "../../shared/cluster/cluster-member.ts";
import { recordingLogger } from "../../shared/observe/testing/recording-logger.ts";
import { openContent } from "../../testing/open-content.ts";
import { type ApplyConfChangeOptions, applyConfChange } from "./apply-conf-change.ts";

test("a member that is refused does not become a voter of the core", async () => {
  const opened = await openContent(new SimulatedClock());
  const state = { voters: [], learners: [], votersOutgoing: [], learnersNext: [] };
  const told: bigint[] = [];
  const node = {
    applyConfChange({ nodeId }: ConfChange) {
      told.push(nodeId);
      return state;
    },
  };
  const options = {
    id: 1n,
    opened,
    cluster: new Cluster({ id: 1n, store: opened.buffered }),
    consensus: { node },
    changes: { applied() {} },
    peers: { membersChanged() {} },
    logger: recordingLogger(),
  } as unknown as ApplyConfChangeOptions;
  for (const id of [1n, 2n]) {
    const member = { id, name: "", peerUrls: ["http://same"], clientUrls: [], isLearner: false };
    const context = Buffer.from(memberToJson(member));
    applyConfChange(options, { id, type: ConfChangeType.AddNode, nodeId: id, context });
  }
  expect(told).toEqual([1n, 0n]);
});
