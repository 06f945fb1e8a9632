import { expect, test } from "vitest";
import { CallError, Code } from "../api/call-error.ts";
import type { CallOptions } from "../api/gateway.ts";
import { ROWS_MAX, TrafficReader } from "./cluster-traffic.ts";

function readerOf(outcomes: Record<string, object>) {
  const asked: (string | undefined)[] = [];
  const reader = new TrafficReader({
    async call<T>(_path: string, _request: object, { member, isPolling }: CallOptions = {}) {
      expect(isPolling).toBe(true);
      asked.push(member);
      const members = Object.keys(outcomes).map((ID) => ({ ID, name: ID }));
      const outcome = member === undefined ? { members } : outcomes[member];
      if (outcome instanceof CallError) throw outcome;
      return outcome as T;
    },
  });
  return { asked, read: () => reader.read(new AbortController().signal) };
}

test("rates are added by each member's own window, and missing members are named", async () => {
  const row = { address: "10.0.0.7", user: "ana", requests: "60", errors: "1", watchers: "2" };
  const down = new CallError(Code.unavailable, "down");
  const { read, asked } = readerOf({
    1: { window_ms: "60000", total: row, clients: [{ ...row, user: "bo" }, row] },
    2: { window_ms: "10000", total: row, clients: [row], console: { requests: "5" } },
    3: new CallError(Code.unimplemented, "unknown service"),
    4: down,
  });
  await read();
  const traffic = await read();
  expect(traffic.clients).toMatchObject([
    { user: "ana", requestsPerSecond: 7, errors: 2, watchers: 4 },
    { user: "bo", requestsPerSecond: 1 },
  ]);
  expect([traffic.total.requestsPerSecond, traffic.console.requestsPerSecond]).toEqual([7, 0.5]);
  expect(traffic.members.slice(2).map(({ load }) => load)).toEqual(["unsupported", down]);
  expect(asked.filter((member) => member === "3")).toHaveLength(1);
});

test("rows beyond the limit join the members' own others", async () => {
  const methods = Array.from({ length: ROWS_MAX + 2 }, (_, i) => ({
    method: `${i}`,
    requests: "1",
  }));
  const others = { others: true, requests: "100" };
  const traffic = await readerOf({
    1: { window_ms: "1000", methods: [...methods, others] },
  }).read();
  expect(traffic.methods.slice(ROWS_MAX)).toMatchObject([
    { isOthers: true, requestsPerSecond: 102 },
  ]);
});

test("a client with a few huge ranges keeps its row among many busier ones", async () => {
  const busy = Array.from({ length: ROWS_MAX }, (_, i) => ({ user: `${i}`, requests: "100" }));
  const bulky = { user: "lister", requests: "2", sent_bytes: "900000000" };
  const { clients } = await readerOf({
    1: { window_ms: "60000", clients: [bulky, ...busy] },
  }).read();
  expect(clients.slice(-2)).toMatchObject([{ user: "lister" }, { isOthers: true }]);
});

test("light prefixes beyond the limit show as their parent", async () => {
  const prefixes = Array.from({ length: ROWS_MAX * 3 }, (_, i) => ({
    prefix: btoa(`/jobs/${i}/`),
    requests: "1",
  }));
  const traffic = await readerOf({ 1: { window_ms: "1000", prefixes } }).read();
  expect(traffic.prefixes[0]).toMatchObject({
    prefix: "/jobs/",
    requestsPerSecond: ROWS_MAX * 2 + 1,
  });
  expect(traffic.prefixes).toHaveLength(ROWS_MAX);
});

test("slowed clients are added up over the members", async () => {
  const traffic = await readerOf({
    1: { slowed: [{ client: "ana", delayed: "2" }] },
    2: { slowed: [{ client: "ana", delayed: "1", refused: "4" }] },
    3: {},
  }).read();
  expect(traffic.slowed).toEqual([{ client: "ana", delayed: 3, refused: 4 }]);
});
