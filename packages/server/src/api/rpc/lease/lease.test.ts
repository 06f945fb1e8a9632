import { etcdserverpb } from "@kvorum/api";
import { SimulatedClock } from "@kvorum/base";
import { expect, test } from "vitest";
import { WorkQueue } from "../../../shared/admission/work-queue.ts";
import { LeaseService, type LeaseServiceOptions } from "./lease.ts";

test("long lists of leases take turns, and none is made for a caller that has gone", async () => {
  const clock = new SimulatedClock();
  let listed = 0;
  const leases = () => {
    clock.stall(20);
    listed++;
    return [];
  };
  const service = new LeaseService({
    clock,
    limits: { largeJobsMax: Number.POSITIVE_INFINITY },
    opened: { auth: { anonymousRefusal() {} }, lessor: { leases } },
    identities: {},
    responder: { withHeader() {} },
    readQueue: new WorkQueue("reads", clock),
  } as unknown as LeaseServiceOptions);
  const method = new Map(service.methods()).get("/etcdserverpb.Lease/LeaseLeases")!;
  const calls = [1, 2, 3].map(() => ({ peer: {}, cancelled: false, respondParts() {} }));
  for (const call of calls) if (method.kind === "unary") method.handle(call as never, Buffer.of());
  expect(listed).toBe(1);
  calls[1]!.cancelled = true;
  await clock.run(0);
  expect(listed).toBe(2);
});

test("a long list of leases lets other work run, and arrives whole", async () => {
  const clock = new SimulatedClock();
  const happened: unknown[] = [];
  function* leases() {
    for (const id of [3n, 1n, 2n]) {
      clock.stall(20);
      yield [id];
    }
  }
  const service = new LeaseService({
    clock,
    limits: { largeJobsMax: 1 },
    opened: { auth: { anonymousRefusal() {} }, lessor: { leases } },
    identities: {},
    responder: { withHeader: (body: Uint8Array) => body },
    readQueue: new WorkQueue("reads", clock),
  } as unknown as LeaseServiceOptions);
  const respondParts = (parts: Uint8Array[]) =>
    happened.push(etcdserverpb.LeaseLeasesResponse.decode(Buffer.concat(parts)).leases);
  const method = new Map(service.methods()).get("/etcdserverpb.Lease/LeaseLeases")!;
  clock.soon(() => happened.push("other work"));
  if (method.kind === "unary") method.handle({ peer: {}, respondParts } as never, Buffer.of());
  await clock.run(100);
  expect(happened).toEqual(["other work", [{ ID: 3n }, { ID: 1n }, { ID: 2n }]]);
});

const CHECK_MS = 5;
const FORBIDDEN = 13;

/** Each check of a lease's keys takes `CHECK_MS`. */
function checking(identity: () => unknown) {
  const clock = new SimulatedClock();
  const checked: number[] = [];
  const failures: string[] = [];
  const leaseKeys = (_who: unknown, _access: string, id: bigint) => {
    clock.stall(CHECK_MS);
    checked.push(Number(id));
    return Number(id) === FORBIDDEN ? "permissionDenied" : undefined;
  };
  const service = new LeaseService({
    limits: { largeJobsMax: Number.POSITIVE_INFINITY },
    opened: { auth: { isEnabled: true, anonymousRefusal() {}, adminRefusal() {} } },
    identities: { areNeeded: true, of: identity },
    refusals: { leaseKeys, keys() {} },
    authority: {
      renew: (_: bigint, done: (ttl: number) => void) => done(9),
      deadlineMs() {},
      timeToLive() {},
    },
    responder: { withHeader() {}, currentRevision() {} },
    permissionCheckQueue: new WorkQueue("reads", clock),
  } as unknown as LeaseServiceOptions);
  /** As one client, in one burst. */
  const ask = (name: string, ids: number[]) => {
    const method = new Map(service.methods()).get(`/etcdserverpb.Lease/${name}`)!;
    const fail = (_: number, text: string) => failures.push(text);
    const call = { peer: {}, fail, respond() {}, write() {}, pause() {}, onMessage(_: Buffer) {} };
    if (method.kind === "stream") method.open(call as never);
    for (const id of ids) {
      if (method.kind === "unary") method.handle(call as never, Buffer.of(8, id, 16, 1));
      else call.onMessage(Buffer.of(8, id));
    }
  };
  return { clock, checked, failures, ask };
}

test.each([
  ["LeaseKeepAlive", "at once", () => ({})],
  ["LeaseKeepAlive", "later", async () => ({})],
  ["LeaseTimeToLive", "at once", () => ({})],
  ["LeaseTimeToLive", "later", async () => ({})],
])("slow checks of %s take turns among clients, identified %s", async (name, _, identity) => {
  const { clock, checked, failures, ask } = checking(identity);
  ask(name, [1, 2, 3, 4, 5, 6, FORBIDDEN]);
  ask(name, [99]);
  await Promise.resolve();
  expect(checked).toEqual([1, 2]);
  await clock.run(100);
  expect(checked).toEqual([1, 2, 3, 99, 4, 5, 6, FORBIDDEN]);
  expect(failures).toEqual(["etcdserver: permission denied"]);
});
