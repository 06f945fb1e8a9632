import dns from "node:dns";
import { once } from "node:events";
import { Socket } from "node:net";
import { nodeClock } from "@kvorum/base/node";
import { expect, onTestFinished, test, vi } from "vitest";
import { Dialer } from "./dialer.ts";

test("dials of a name that is slow to resolve make one lookup at a time", async () => {
  const lookup = vi.spyOn(dns, "lookup").mockImplementation(() => {});
  onTestFinished(() => lookup.mockRestore());
  const dial = async (dialTimeoutMs: number) => {
    const dialer = new Dialer({ tls: undefined, clock: nodeClock, dialTimeoutMs });
    const target = { url: "http://gone.test:1", path: "/", headers: {}, signal: undefined };
    const [error] = await once(dialer.open({ ...target, method: "GET" }).end(), "error");
    return error.message;
  };
  const refuse = () => (lookup.mock.lastCall!.at(-1) as (error: Error) => void)(new Error("no"));
  for (let i = 0; i < 3; i++) expect(await dial(5)).toContain("i/o timeout");
  for (const lookups of [1, 2]) {
    const patient = dial(60_000);
    expect(lookup).toHaveBeenCalledTimes(lookups);
    refuse();
    expect(await patient).toBe("no");
  }
});

test("the zone of an IPv6 address is dialed with it", () => {
  const dialer = new Dialer({ tls: undefined, clock: nodeClock, dialTimeoutMs: 1 });
  const target = {
    url: "http://[::1%25lo]:1",
    path: "/",
    headers: {},
    signal: AbortSignal.abort(),
  };
  const request = dialer.open({ ...target, method: "GET" }).on("error", () => {});
  expect(request.host).toBe("::1%lo");
});

test.each([
  [2_000, 5_000, 250],
  [6_000, 5_000, 750],
  [6_000, 900, 300],
])("of a dial of %i ms in a call of %i, an address gets %i", (dialTimeoutMs, timeoutMs, ms) => {
  const connect = vi.spyOn(Socket.prototype, "connect").mockReturnThis();
  onTestFinished(() => connect.mockRestore());
  const dialer = new Dialer({ tls: undefined, clock: nodeClock, dialTimeoutMs });
  const target = { url: "http://far.test:1", path: "/", headers: {}, signal: undefined };
  const request = dialer.open({ ...target, method: "GET", timeoutMs }).on("error", () => {});
  request.destroy();
  expect(connect.mock.calls.flat(2)[0]).toMatchObject({ autoSelectFamilyAttemptTimeout: ms });
});
