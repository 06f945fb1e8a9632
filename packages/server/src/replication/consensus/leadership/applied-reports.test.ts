import { SimulatedClock } from "@kvorum/base";
import { type Message, MessageType } from "@kvorum/raft";
import { expect, test } from "vitest";
import { AppliedReports } from "./applied-reports.ts";

const RESPONSE = { type: MessageType.HeartbeatResp, from: 2n, index: 0 } as Message;
const ACKNOWLEDGEMENT = { type: MessageType.AppResp, from: 2n, index: 90 } as Message;
const clock = new SimulatedClock();
const memberAt = (appliedIndex: number) => new AppliedReports({ appliedIndex }, clock);

test.each([0, 70])("a leader learns that a follower has applied %d entries", (applied) => {
  const leader = memberAt(100);
  const sent = memberAt(applied).sending([RESPONSE, ACKNOWLEDGEMENT]);
  expect(sent[1]).toBe(ACKNOWLEDGEMENT);
  for (const message of sent) leader.heard(message);
  expect(leader.of(2n)).toEqual({ applied, atMs: clock.nowMs() });
});

test("a response of etcd shows only that its member is alive", () => {
  const leader = memberAt(100);
  leader.heard(RESPONSE);
  expect(leader.of(2n)).toEqual({ applied: undefined, atMs: clock.nowMs() });
});
