import { apiError, etcdserverpb } from "@kvorum/api";
import { SimulatedClock } from "@kvorum/base";
import { expect, test, vi } from "vitest";
import type { ReadOwner } from "../../replication/consensus/read-index.ts";
import { recordingLogger } from "../../shared/observe/testing/recording-logger.ts";
import type { ProposalOwner } from "../../state-machine/apply/pending-proposals.ts";
import { QUOTA_USER } from "../../state-machine/quota.ts";
import { Alarms } from "../../state-machine/store/alarms.ts";
import { NoSpaceAlarm } from "./no-space-alarm.ts";

const { AlarmRequest, AlarmRequest_AlarmAction: Action, AlarmType } = etcdserverpb;
const NOSPACE = { memberID: 1n, alarm: AlarmType.NOSPACE };

function open() {
  const proposed: { action: number; owner: ProposalOwner; user: unknown }[] = [];
  const propose = (_field: number, bytes: Uint8Array, owner: ProposalOwner, user: unknown) =>
    proposed.push({ action: AlarmRequest.decode(bytes).action, owner, user });
  const readers: ReadOwner[] = [];
  const consensus = { proposer: { propose }, reads: { wait: readers.push.bind(readers) } };
  const alarms = new Alarms();
  const clock = new SimulatedClock();
  const connected = new Set<bigint>();
  const isConnected = (id: bigint) => connected.has(id);
  const options = { id: 1n, opened: { alarms }, clock, logger: recordingLogger(), isConnected };
  const alarm = new NoSpaceAlarm(consensus as never, options);
  return { alarm, alarms, proposed, readers, clock, connected };
}

test("writes above the quota share one proposal, and are refused once the alarm is raised", () => {
  const { alarm, proposed } = open();
  const refuse = vi.fn();
  alarm.raise(refuse);
  alarm.raise(refuse);
  expect(proposed).toMatchObject([{ action: Action.ACTIVATE, user: QUOTA_USER }]);
  expect(refuse).not.toHaveBeenCalled();
  proposed[0]!.owner.applied({ kind: "none" });
  expect(refuse).toHaveBeenCalledTimes(2);
});

test("a member catches up before it ends its alarm, which an operator may have raised too", async () => {
  const { alarm, alarms, proposed, readers } = open();
  alarms.activate(NOSPACE, { isAutomatic: true });
  const failing = alarm.check({ hasSpace: true });
  readers[0]!.failed(apiError("timeout"));
  await failing;
  const ending = Promise.all([alarm.check({ hasSpace: true }), alarm.check({ hasSpace: true })]);
  expect(readers).toHaveLength(2);
  alarms.activate(NOSPACE);
  readers[1]!.ready();
  await ending;
  expect(proposed).toEqual([]);
});

test("an operator's alarm that has overtaken the member's proposal is raised again", async () => {
  const { alarm, alarms, proposed, readers } = open();
  alarms.activate(NOSPACE, { isAutomatic: true });
  const ending = alarm.check({ hasSpace: true });
  readers[0]!.ready();
  await Promise.resolve();
  proposed[0]!.owner.applied({ kind: "alarm", alarms: [NOSPACE], wasAutomatic: false });
  await Promise.resolve();
  expect(proposed).toMatchObject([
    { action: Action.DEACTIVATE },
    { action: Action.ACTIVATE, user: undefined },
  ]);
  proposed[1]!.owner.applied({ kind: "alarm", alarms: [NOSPACE] });
  await ending;
});

test("a member that applies entries above its quota decides once it has caught up", () => {
  const { alarm, proposed, readers } = open();
  alarm.raiseOnceCaughtUp(() => false);
  alarm.raiseOnceCaughtUp(() => true);
  readers.shift()!.ready();
  expect([readers, proposed]).toEqual([[], []]);
  alarm.raiseOnceCaughtUp(() => true);
  readers.shift()!.ready();
  expect(proposed).toMatchObject([{ action: Action.ACTIVATE }]);
});

test.each([
  { isAutomatic: true, awayMs: 8_000, ends: true },
  { isAutomatic: true, awayMs: 7_000, ends: false },
  { isAutomatic: false, awayMs: 60_000, ends: false },
])("the alarm of an absent member: %j", async ({ isAutomatic, awayMs, ends }) => {
  const { alarm, alarms, proposed, readers, clock, connected } = open();
  alarms.activate({ ...NOSPACE, memberID: 2n }, { isAutomatic });
  const checkAfter = (ms: number) => {
    clock.advance(ms);
    void alarm.check({ hasSpace: false });
  };
  checkAfter(0);
  connected.add(2n);
  checkAfter(60_000);
  connected.clear();
  checkAfter(0);
  checkAfter(awayMs);
  for (const reader of readers) reader.ready();
  await clock.run(0);
  expect(proposed).toMatchObject(ends ? [{ action: Action.DEACTIVATE }] : []);
});
