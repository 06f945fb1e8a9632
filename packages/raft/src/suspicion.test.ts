import { expect, test } from "vitest";
import { Environment } from "./testing/environment.ts";
import { runScript } from "./testing/script.ts";

/** Runs a script after member 1 was elected in term 1. @returns each member's "leader@term" */
function leadersAfter(script: string, members = "add-nodes 3 prevote checkquorum"): string[] {
  const environment = new Environment();
  runScript([members, "campaign 1", "stabilize", ...script.split("; ")].join("\n"), environment);
  return [...environment.hosts.values()].map(({ node }) => `${node.leader}@${node.term}`);
}

const UNCHANGED = ["1@1", "1@1", "1@1"];
const HEARTBEAT = "tick 1; process-ready 1";

test.each([
  ["two followers elect at once", "suspect 2 3; canvass 3; stabilize 2 3", ["1@1", "3@2", "3@2"]],
  ["one follower changes nothing", "suspect 2; canvass 2; stabilize", UNCHANGED],
  [
    "a heartbeat ends a voter's suspicion",
    `suspect 2 3; ${HEARTBEAT}; deliver-msgs 3; canvass 2; stabilize 2 3`,
    UNCHANGED,
  ],
  [
    "a heartbeat ends a canvass",
    `suspect 2 3; canvass 2; process-ready 2; ${HEARTBEAT}; deliver-msgs 2; deliver-msgs 3 from=2; stabilize`,
    UNCHANGED,
  ],
  [
    "a voter that hears the leader after its pre-vote still votes",
    `suspect 2 3; canvass 2; stabilize 2; stabilize 3; stabilize 2; ${HEARTBEAT}; deliver-msgs 3 from=1; stabilize 2 3`,
    ["1@1", "2@2", "2@2"],
  ],
  [
    "of two rivals with equal logs the lower id wins",
    "suspect 2 3; canvass 3; canvass 2; process-ready 2 3; stabilize 2 3",
    ["1@1", "2@2", "2@2"],
  ],
  [
    "a longer log wins without waiting for its turn",
    "propose 1 a; process-ready 1; deliver-msgs 2 drop; suspect 2; stabilize 3; suspect 3; canvass 2; stabilize 2 3",
    ["1@1", "3@2", "3@2"],
  ],
  [
    "a voter that has granted a pre-vote skips its turn",
    "suspect 2 3; canvass 3; stabilize 3; stabilize 2; canvass 2; stabilize 2 3",
    ["1@1", "3@2", "3@2"],
  ],
  [
    "the pre-vote of etcd, which would extend leases too little, waits for the time-out",
    "suspect 2; campaign 3; stabilize 2 3",
    ["1@1", "1@1", "0@1"],
  ],
  ["the random time-out leaves time for the canvass", "suspect 2; tick 2 5", UNCHANGED],
  [
    "the random time-out follows",
    "suspect 2; tick 2 3; suspect 2; tick 2 3",
    ["1@1", "0@1", "1@1"],
  ],
])("%s", (_, script, leaders) => {
  expect(leadersAfter(script)).toEqual(leaders);
});

test("without pre-votes nobody suspects", () => {
  const script = "suspect 2 3; canvass 2; stabilize";
  expect(leadersAfter(script, "add-nodes 3 checkquorum")).toEqual(UNCHANGED);
});

test("a learner neither canvasses nor counts", () => {
  const members = "add-nodes 4 voters=1,2,3 learners=4 prevote checkquorum";
  expect(leadersAfter("suspect 2 3 4; canvass 4; stabilize", members)).not.toContain("4@2");
  expect(leadersAfter("suspect 2 4; canvass 2; stabilize", members)).not.toContain("2@2");
});

test("a joint configuration needs both majorities", () => {
  const members = "add-nodes 5 voters=1,2,3 prevote checkquorum";
  const joint = "propose-conf-change 1 v4 v5 transition=explicit; stabilize";
  const after = (ids: string) =>
    leadersAfter(`${joint}; suspect ${ids}; canvass 2; stabilize`, members)[1];
  expect(["2 3", "2 4 5", "2 3 4"].map(after)).toEqual(["1@1", "1@1", "2@2"]);
});

test("the last voter does not replace a removed leader by a canvass", () => {
  const script = "propose-conf-change 1 r1; stabilize; suspect 2; canvass 2; stabilize 2";
  expect(leadersAfter(script, "add-nodes 2 prevote checkquorum")[1]).toBe("1@1");
});

test("a transfer does not prolong the term of a leader that is cut off", () => {
  const script = "tick 1 5; transfer-leadership 1 to=2; tick 1";
  expect(leadersAfter(script)[0]).toBe("0@1");
});
