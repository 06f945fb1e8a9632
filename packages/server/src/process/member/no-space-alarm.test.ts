import { type ApiError, apiError } from "@kvorum/api";
import { expect, test } from "vitest";
import type { ProposalOwner } from "../../state-machine/apply/pending-proposals.js";
import { NoSpaceAlarm } from "./no-space-alarm.js";

function alarmThat({ isUp }: { isUp: boolean }) {
  const proposed: ProposalOwner[] = [];
  const proposer = {
    propose: (_field: number, _bytes: Uint8Array, owner: ProposalOwner) => proposed.push(owner),
  };
  const alarm = new NoSpaceAlarm(proposer as never, { has: () => isUp } as never, 1n);
  const told: string[] = [];
  const owner = { applied() {}, failed: ({ message }: ApiError) => void told.push(message) };
  return { proposed, told, refuse: (error: ApiError) => alarm.refuse(owner, error) };
}

test("writes that have filled the store are answered when the alarm is up", () => {
  const { proposed, told, refuse } = alarmThat({ isUp: false });
  refuse(apiError("noSpace"));
  refuse(apiError("noSpace"));
  expect([told.length, proposed.length]).toEqual([0, 1]);
  proposed[0]!.applied({ kind: "none" });
  expect(told).toEqual(Array(2).fill("etcdserver: mvcc: database space exceeded"));
});

test.each([
  ["noSpace", true],
  ["compacted", false],
] as const)("%s is answered at once when the alarm is up: %s", (name, isUp) => {
  const { proposed, told, refuse } = alarmThat({ isUp });
  refuse(apiError(name));
  expect([told.length, proposed.length]).toEqual([1, 0]);
});
