import { expect, test, vi } from "vitest";
import type { ProposalOwner } from "../../state-machine/apply/pending-proposals.js";
import { NoSpaceAlarm } from "./no-space-alarm.js";

test("writes above the quota share one proposal, and are refused once the alarm is raised", () => {
  const proposed: ProposalOwner[] = [];
  const propose = (_field: number, _bytes: Uint8Array, owner: ProposalOwner) =>
    proposed.push(owner);
  const alarm = new NoSpaceAlarm({ propose } as never, 1n);
  const refuse = vi.fn();
  alarm.raise(refuse);
  alarm.raise(refuse);
  expect(proposed).toHaveLength(1);
  expect(refuse).not.toHaveBeenCalled();
  proposed[0]!.applied({ kind: "none" });
  expect(refuse).toHaveBeenCalledTimes(2);
});
