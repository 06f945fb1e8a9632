import { SimulatedClock } from "@kvorum/base";
import { expect, test } from "vitest";
import { WorkTurns } from "../work-turns.js";
import { LeaseService, type LeaseServiceOptions } from "./lease.js";

test("long lists of leases take turns, and none is made for a caller that has gone", async () => {
  const clock = new SimulatedClock();
  let listed = 0;
  const leases = () => {
    clock.stall(20);
    listed++;
    return [];
  };
  const service = new LeaseService({
    opened: { auth: { anonymousRefusal() {} }, lessor: { leases } },
    ...{ identities: {}, replier: { withHeader() {} }, readTurns: new WorkTurns(clock) },
  } as unknown as LeaseServiceOptions);
  const method = new Map(service.methods()).get("/etcdserverpb.Lease/LeaseLeases")!;
  const calls = [1, 2, 3].map(() => ({ peer: {}, cancelled: false, respond() {} }));
  for (const call of calls) if (method.kind === "unary") method.handle(call as never, Buffer.of());
  expect(listed).toBe(1);
  calls[1]!.cancelled = true;
  await clock.run(0);
  expect(listed).toBe(2);
});
