import { kvorumpb } from "@kvorum/api";
import type { TrafficResponse } from "@kvorum/client";
import { expect, test } from "vitest";
import { memorySink } from "../../test-support.ts";
import type { CtlContext } from "../context.ts";
import { Report } from "./report.ts";
import type { MemberTraffic } from "./top-members.ts";
import { printTop, topJson } from "./top-output.ts";
import { sumTraffic } from "./top-sum.ts";

function member(
  traffic: Parameters<typeof kvorumpb.TrafficResponse.fromPartial>[0],
): MemberTraffic {
  const whole = kvorumpb.TrafficResponse.fromPartial(traffic) as TrafficResponse;
  return { state: "ok", name: "m", id: 1n, endpoint: "m:2379", traffic: whole };
}

test("a bulky client makes the list, and light prefixes show as their parent", () => {
  const one = member({
    total: { requests: 100, sentBytes: 1e9 },
    clients: [
      { address: "busy", requests: 60 },
      { address: "usual", requests: 39 },
      { address: "bulky", requests: 1, sentBytes: 1e9 },
    ],
    prefixes: Array.from({ length: 100 }, (_, i) => ({
      prefix: Buffer.from(`/pods/${i}/`),
      requests: 1,
    })),
  });
  const { clients, prefixes } = sumTraffic([one, one], 2);
  expect(clients).toMatchObject({
    rows: [
      ["busy ", { requests: 120 }],
      ["bulky ", { sentBytes: 2e9 }],
    ],
    others: { requests: 78, sentBytes: 0 },
  });
  expect(prefixes.rows[0]).toMatchObject(["/pods/", { requests: 198 }]);
});

test("a prefix that leaves out other rows is marked as the rest", () => {
  const names = ["/a/", "/a/b/c/", "/d/", "key", "key2"];
  const prefixes = names.map((name) => ({ prefix: Buffer.from(name), requests: 1 }));
  const members = [member({ total: { requests: 5 }, prefixes })];
  const sum = sumTraffic(members, 10);
  const stdout = memorySink();
  const context = { display: { format: "simple" }, flags: {}, io: { stdout } };
  printTop(new Report(context as unknown as CtlContext), sum, members);
  expect(String(stdout.bytes()).match(/\S+ \(the rest\)/g)).toEqual(["/a/ (the rest)"]);
  const rows: { remainder?: true }[] = JSON.parse(topJson(sum, members)).prefixes;
  expect(rows.filter((row) => row.remainder)).toMatchObject([{ text: "/a/" }]);
});

test("the report says which members are etcd, and when it is an estimate", () => {
  const etcd = { state: "etcd", name: "old", id: 2n, endpoint: "old:2379" } as const;
  const members = [member({ windowMs: 60_000, total: { requests: 90 }, approximate: true }), etcd];
  const stdout = memorySink();
  const context = { display: { format: "simple" }, flags: {}, io: { stdout } };
  printTop(new Report(context as unknown as CtlContext), sumTraffic(members, 10), members);
  expect(String(stdout.bytes()).split("\n").slice(0, 3)).toEqual([
    "Last 60 s on 1 of 2 members: 1.5 requests a second",
    expect.stringContaining("old at old:2379 is etcd"),
    expect.stringContaining("estimates"),
  ]);
});
