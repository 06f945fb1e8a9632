import { expect, test } from "vitest";
import { recordingLogger } from "../../shared/observe/testing/recording-logger.ts";
import type { ConfChanges } from "./conf-changes.ts";
import { Membership, type MembershipOptions } from "./membership.ts";

const CALLER = { cancelled: false };
const LEARNER = 4n;

/** Three voters and a learner, led by the first. A change fails with the name of its refusal. */
function leading({ learnerMatch = 100, started = [1n, 2n, 3n, LEARNER] }): Membership {
  const members = [1n, 2n, 3n, LEARNER].map((id) => {
    return { id, name: started.includes(id) ? `m${id}` : "", isLearner: id === LEARNER };
  });
  const progress = new Map([
    [1n, { match: 100 }],
    [LEARNER, { match: learnerMatch }],
  ]);
  const propose: ConfChanges["propose"] = async (_change, { check }) => {
    const refusal = check();
    if (refusal !== undefined) throw new Error(refusal);
  };
  return new Membership({
    cluster: { members: () => members },
    changes: { propose },
    logger: recordingLogger(),
    isStrict: true,
    node: { id: 1n, isLeader: true, status: () => ({ progress }) },
    health: () => ({ members, isConnected: () => true, isActive: () => true }),
  } as unknown as MembershipOptions);
}

test("a learner is promoted only when it has nine tenths of the leader's log", async () => {
  const promote = (learnerMatch: number) => leading({ learnerMatch }).promoteHere(LEARNER, CALLER);
  await expect(promote(89)).rejects.toThrow("learnerNotReady");
  expect(await promote(90)).toHaveLength(4);
});

test("a learner is not promoted while too few voters have started for the larger quorum", async () => {
  const promotion = leading({ started: [1n, LEARNER] }).promoteHere(LEARNER, CALLER);
  await expect(promotion).rejects.toThrow("notEnoughStarted");
});

test("a learner does not count for the quorum that a removal leaves", async () => {
  const removal = leading({ started: [1n, 2n, LEARNER] }).remove(2n, CALLER);
  await expect(removal).rejects.toThrow("notEnoughStarted");
});
