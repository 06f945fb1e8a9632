import { parentOfPrefix, rankTraffic, trafficWeight } from "@kvorum/base/keyspace";
import type { TrafficResponse } from "@kvorum/client";
import type { MemberTraffic } from "./top-members.js";

type WireRow = TrafficResponse["clients"][number];

export const COUNTS = ["requests", "receivedBytes", "sentBytes", "errors", "watchers"] as const;
export type Counts = Record<(typeof COUNTS)[number], number>;

/** The heaviest rows, most requests first, and the rest of the total. */
export interface TopList {
  readonly rows: readonly (readonly [name: string, counts: Counts])[];
  readonly others: Counts;
}

/** The traffic of all members that answered. */
export interface TrafficSum {
  /** The longest of the members' windows. */
  readonly windowMs: number;
  readonly requestsPerSecond: number;
  readonly isApproximate: boolean;
  readonly total: Counts;
  readonly console: Counts;
  /** Named by address, a space, and user. */
  readonly clients: TopList;
  readonly methods: TopList;
  /** Named with one character per byte. */
  readonly prefixes: TopList;
}

export function sumTraffic(members: readonly MemberTraffic[], limit: number): TrafficSum {
  const all = members.flatMap((member) => (member.state === "ok" ? [member.traffic] : []));
  const total = sumOf(all.map((traffic) => traffic.total));
  const list = (name: "clients" | "methods" | "prefixes", nameOf: (row: WireRow) => string) => {
    const named = all.flatMap((traffic) => traffic[name]).filter(({ others }) => !others);
    const { heaviest } = rankTraffic(
      named.map((row) => [nameOf(row), sumOf([row])] as const),
      {
        limit,
        weightOf,
        add: (a, b) => sumOf([a, b]),
        parentOf: name === "prefixes" ? parentOfPrefix : undefined,
      },
    );
    return listOf(heaviest, total);
  };
  const rates = all.map(
    (one) => ((one.total?.requests ?? 0) * 1_000) / Math.max(1_000, one.windowMs),
  );
  return {
    windowMs: Math.max(0, ...all.map(({ windowMs }) => windowMs)),
    requestsPerSecond: rates.reduce((sum, rate) => sum + rate, 0),
    isApproximate: all.some(({ approximate, clients }) => approximate || clients.at(-1)?.others),
    total,
    console: sumOf(all.map((traffic) => traffic.console)),
    clients: list("clients", ({ address, user }) => `${address} ${user}`),
    methods: list("methods", ({ method }) => method),
    prefixes: list("prefixes", ({ prefix }) => Buffer.from(prefix).toString("latin1")),
  };
}

export function sumOf(rows: readonly (Counts | undefined)[]): Counts {
  const sum = { requests: 0, receivedBytes: 0, sentBytes: 0, errors: 0, watchers: 0 };
  for (const row of rows) for (const count of COUNTS) sum[count] += row?.[count] ?? 0;
  return sum;
}

function listOf(rows: TopList["rows"], total: Counts): TopList {
  const others = sumOf(rows.map(([, counts]) => counts));
  for (const count of COUNTS) others[count] = Math.max(0, total[count] - others[count]);
  return { rows: [...rows].sort(([, a], [, b]) => b.requests - a.requests), others };
}

function weightOf({ requests, watchers, receivedBytes, sentBytes }: Counts): number {
  return trafficWeight(requests, receivedBytes + sentBytes, watchers);
}
