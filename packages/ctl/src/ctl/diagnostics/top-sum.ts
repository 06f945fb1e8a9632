import {
  type Slowed,
  sumCounts,
  sumSlowed,
  sumTrafficRows,
  TRAFFIC_COUNTS,
  type TrafficCounts,
  type TrafficList,
} from "@kvorum/base/keyspace";
import type { TrafficResponse } from "@kvorum/client";
import type { MemberTraffic } from "./top-members.ts";

type WireRow = TrafficResponse["clients"][number];

/** Its others are the rest of the total, which includes the requests that have no key. */
export type TopList = TrafficList & { readonly others: TrafficCounts };

/** The traffic of all members that responded. */
export interface TrafficSum {
  /** The longest of the members' windows. */
  readonly windowMs: number;
  readonly requestsPerSecond: number;
  readonly isApproximate: boolean;
  readonly total: TrafficCounts;
  readonly console: TrafficCounts;
  /** Named by address, a space, and user. */
  readonly clients: TopList;
  readonly methods: TopList;
  /** Named with one character per byte. */
  readonly prefixes: TopList;
  /** The clients that the rates of --limits-file have slowed. */
  readonly slowed: readonly Slowed[];
}

export function sumTraffic(members: readonly MemberTraffic[], limit: number): TrafficSum {
  const all = members.flatMap((member) => (member.state === "ok" ? [member.traffic] : []));
  const total = sumCounts(all.map((traffic) => traffic.total));
  const list = (name: "clients" | "methods" | "prefixes", nameOf: (row: WireRow) => string) => {
    const { rows } = sumTrafficRows(
      all.flatMap((traffic) => traffic[name]),
      { limit, nameOf, arePrefixes: name === "prefixes" },
    );
    const others = sumCounts(rows.map(([, counts]) => counts));
    for (const count of TRAFFIC_COUNTS) others[count] = Math.max(0, total[count] - others[count]);
    return { rows, others };
  };
  const rates = all.map(
    (one) => ((one.total?.requests ?? 0) * 1_000) / Math.max(1_000, one.windowMs),
  );
  return {
    windowMs: Math.max(0, ...all.map(({ windowMs }) => windowMs)),
    requestsPerSecond: rates.reduce((sum, rate) => sum + rate, 0),
    isApproximate: all.some(({ approximate, clients }) => approximate || clients.at(-1)?.others),
    total,
    console: sumCounts(all.map((traffic) => traffic.console)),
    clients: list("clients", ({ address, user }) => `${address} ${user}`),
    methods: list("methods", ({ method }) => method),
    prefixes: list("prefixes", ({ prefix }) => Buffer.from(prefix).toString("latin1")),
    slowed: sumSlowed(all.flatMap(({ slowed }) => slowed)).slice(0, limit),
  };
}
