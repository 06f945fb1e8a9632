import { isUtf8 } from "node:buffer";
import { hexId, humanBytes, latin1ToBytes, utf8 } from "@kvorum/base";
import { isRemainder, sumCounts, TRAFFIC_COUNTS, type TrafficCounts } from "@kvorum/base/keyspace";
import { counted, escaped, type Report } from "./report.ts";
import type { MemberTraffic } from "./top-members.ts";
import type { TopList, TrafficSum } from "./top-sum.ts";

const HEAD = ["requests", "in", "out", "errors", "watchers"];
const ESTIMATES = "Some counts are estimates: busy connections and rare prefixes are sampled.";

/** Labels have a space, so no name can pass for one: a name with a space is quoted. */
export function printTop(report: Report, sum: TrafficSum, members: readonly MemberTraffic[]): void {
  const responding = members.flatMap((member) => (member.state === "ok" ? [member] : []));
  const rate = sum.requestsPerSecond.toFixed(sum.requestsPerSecond < 100 ? 1 : 0);
  const where = `${responding.length} of ${counted(members.length, "member")}`;
  report.line(`Last ${Math.round(sum.windowMs / 1_000)} s on ${where}: ${rate} requests a second`);
  for (const member of members) if (member.state !== "ok") report.line(problemOf(member));
  if (sum.isApproximate) report.line(ESTIMATES);
  const print = (title: string, rows: readonly string[][]) => {
    report.line();
    report.columns({ head: [...HEAD, title], rows });
  };
  const list = (title: string, { rows, others }: TopList, label: (name: string) => string) =>
    print(title, [
      ...rows.map(([name, counts]) => cells(counts, label(name))),
      ...(isZero(others)
        ? []
        : [cells(others, title === "prefix" ? "(other or no key)" : "(all others)")]),
    ]);
  list("client", sum.clients, (name) => {
    const { address, user } = clientOf(name);
    return user === "" ? escaped(address) : `${escaped(address)} ${report.text(utf8(user))}`;
  });
  if (sum.slowed.length > 0) {
    const rows = sum.slowed.map(({ client, delayed, refused }) => [
      `${delayed}`,
      `${refused}`,
      report.text(utf8(client)),
    ]);
    report.line();
    report.columns({ head: ["delayed", "refused", "slowed client"], rows });
  }
  list("method", sum.methods, escaped);
  const prefixes = sum.prefixes.rows.map(([name]) => name);
  list("prefix", sum.prefixes, (name) => {
    const text = report.text(latin1ToBytes(name));
    return isRemainder(name, prefixes) ? `${text} (the rest)` : text;
  });
  print("member", [
    ...responding.map((member) => cells(sumCounts([member.traffic.total]), nameOf(member))),
    cells(sum.total, "(in total)"),
    cells(sum.console, "(web console and top, not in the total)"),
  ]);
}

/** Why a member's traffic is missing. */
export function problemOf(member: MemberTraffic): string {
  if (member.state === "error") return `${nameOf(member)} did not answer: ${escaped(member.error)}`;
  return `${nameOf(member)} is etcd or an older Kvorum, and doesn't count its traffic`;
}

/** One line. A prefix is in base64, as keys are in all JSON output, and also text if it is UTF-8. */
export function topJson(sum: TrafficSum, members: readonly MemberTraffic[]): string {
  const list = ({ rows, others }: TopList, label: (name: string) => object) => [
    ...rows.map(([name, counts]) => ({ ...label(name), ...countsJson(counts) })),
    ...(isZero(others) ? [] : [{ others: true, ...countsJson(others) }]),
  ];
  const prefixes = sum.prefixes.rows.map(([name]) => name);
  const report = {
    window_ms: sum.windowMs,
    approximate: sum.isApproximate,
    total: countsJson(sum.total),
    console: countsJson(sum.console),
    clients: list(sum.clients, clientOf),
    slowed: sum.slowed.length === 0 ? undefined : sum.slowed,
    methods: list(sum.methods, (method) => ({ method })),
    prefixes: list(sum.prefixes, (name) => {
      const bytes = latin1ToBytes(name);
      return {
        prefix: bytes.toString("base64"),
        text: isUtf8(bytes) ? bytes.toString() : undefined,
        remainder: isRemainder(name, prefixes) || undefined,
      };
    }),
    members: members.map((member) => ({
      name: member.name,
      id: member.id === undefined ? undefined : hexId(member.id),
      endpoint: member.endpoint,
      state: member.state,
      ...(member.state === "error" && { error: member.error }),
      ...(member.state === "ok" && {
        window_ms: member.traffic.windowMs,
        ...countsJson(sumCounts([member.traffic.total])),
      }),
    })),
  };
  // JSON leaves C1 controls and bidi marks raw, and a terminal would act on them.
  const inAscii = (character: string) =>
    `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return `${JSON.stringify(report).replace(/[^\0-~]/g, inAscii)}\n`;
}

function countsJson({ requests, receivedBytes, sentBytes, errors, watchers }: TrafficCounts) {
  return { requests, received_bytes: receivedBytes, sent_bytes: sentBytes, errors, watchers };
}

function cells(counts: TrafficCounts, name: string): string[] {
  const cell = (count: keyof TrafficCounts) =>
    count.endsWith("Bytes") ? humanBytes(counts[count]) : String(counts[count]);
  return [...TRAFFIC_COUNTS.map(cell), name];
}

function isZero(counts: TrafficCounts): boolean {
  return TRAFFIC_COUNTS.every((count) => counts[count] === 0);
}

function clientOf(name: string): { readonly address: string; readonly user: string } {
  const space = name.indexOf(" ");
  return { address: name.slice(0, space), user: name.slice(space + 1) };
}

function nameOf({ name, id, endpoint }: MemberTraffic): string {
  const own = name || (id === undefined ? "" : hexId(id));
  return escaped([own, endpoint].filter(Boolean).join(" at "));
}
