import { etcdserverpb } from "@kvorum/api";
import { SimulatedClock } from "@kvorum/base";
import { expect, test, vi } from "vitest";
import { serverLimits } from "../../../shared/limits.ts";
import { LeaseService, type LeaseServiceOptions } from "./lease.ts";

const settle = () => new Promise(setImmediate);

/** A connection whose queue is full with one response, until the client reads. */
function connection() {
  const waiting: (() => void)[] = [];
  const sendBuffer = { isShort: false, whenFree: (callback: () => void) => waiting.push(callback) };
  const respond = vi.fn(() => {
    sendBuffer.isShort = true;
  });
  const read = () => {
    sendBuffer.isShort = false;
    for (const callback of waiting.splice(0)) callback();
    return settle();
  };
  return { call: { peer: { sendBuffer }, cancelled: false, respond }, read };
}

test("a lease's keys are fetched no faster than their client reads them", async () => {
  let deadlineMs = 7_000;
  const timeToLive = vi.fn(async () => undefined);
  const service = new LeaseService({
    limits: { largeJobsMax: Number.POSITIVE_INFINITY },
    clock: new SimulatedClock(),
    identities: {},
    authority: { timeToLive, deadlineMs: () => deadlineMs },
    refusals: { keys() {} },
    opened: { auth: { anonymousRefusal() {}, adminRefusal() {} } },
    responder: { withHeader() {} },
  } as unknown as LeaseServiceOptions);
  const method = new Map(service.methods()).get("/etcdserverpb.Lease/LeaseTimeToLive")!;
  const ask = (call: object, keys: boolean) => {
    const request = etcdserverpb.LeaseTimeToLiveRequest.encode({ ID: 1n, keys }).finish();
    if (method.kind === "unary") method.handle(Object.create(call), Buffer.from(request));
  };
  const { fetchedResponsesMax: places } = serverLimits;
  const [slow, other] = [connection(), connection()];
  for (let i = 0; i < 5 * places; i++) ask(slow.call, true);
  await settle();
  expect(timeToLive).toHaveBeenCalledTimes(places);

  ask(other.call, true);
  ask(slow.call, false);
  await settle();
  expect(timeToLive, "others do not wait").toHaveBeenCalledTimes(places + 2);

  deadlineMs = 9_000;
  await slow.read();
  const fromArrival = expect.objectContaining({ deadlineMs: 7_000 });
  expect(timeToLive).toHaveBeenLastCalledWith(1n, true, fromArrival);
  expect(slow.call.respond).toHaveBeenCalledTimes(2 * places + 1);
  slow.call.cancelled = true;
  await slow.read();
  expect(timeToLive).toHaveBeenCalledTimes(2 * places + 2);
});
