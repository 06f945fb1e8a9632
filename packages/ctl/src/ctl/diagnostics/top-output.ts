import { isUtf8 } from "node:buffer";
import { goQuote, hexId, humanBytes, latin1ToBytes, utf8 } from "@kvorum/base";
import type { MemberTraffic } from "./top-members.js";
import { COUNTS, type Counts, sumOf, type TopList, type TrafficSum } from "./top-sum.js";

const HEAD = ["REQUESTS", "IN", "OUT", "ERRORS", "WATCHERS"];
const COLUMN_WIDTH = 10;

/** Names come last on each line, so no name can shift the numbers. */
export function topText(sum: TrafficSum, members: readonly MemberTraffic[]): string {
  const answered = members.flatMap((member) => (member.state === "ok" ? [member] : []));
  const rate = sum.requestsPerSecond.toLocaleString("en-US", { maximumFractionDigits: 1 });
  const seconds = Math.round(sum.windowMs / 1_000);
  const lines = [
    `Last ${seconds} s on ${answered.length} of ${members.length} members: ${rate} requests a second`,
    ...members.filter(({ state }) => state !== "ok").map(problemOf),
    ...(sum.isApproximate
      ? ["Rows are estimates: there are too many clients or prefixes to count each."]
      : []),
    ...section("CLIENT", sum.clients, (name) => {
      const { address, user } = clientOf(name);
      return user === "" ? address : `${address} ${shown(utf8(user))}`;
    }),
    ...section("METHOD", sum.methods, (name) => shown(utf8(name))),
    ...section("PREFIX", sum.prefixes, (name) => shown(latin1ToBytes(name))),
    "",
    line(HEAD, "MEMBER"),
    ...answered.map((member) => row(sumOf([member.traffic.total]), nameOf(member))),
    row(sum.total, "(total)"),
    row(sum.console, "(web console and top, not in the total)"),
  ];
  return `${lines.join("\n")}\n`;
}

/** Why a member's traffic is missing. */
export function problemOf(member: MemberTraffic): string {
  if (member.state !== "error") {
    return `${nameOf(member)} is etcd or an older Kvorum, and doesn't count its traffic`;
  }
  return `${nameOf(member)} did not answer: ${goQuote(member.error).slice(1, -1)}`;
}

/** One line. A prefix is in base64, as keys are in all JSON output, and also text if it is UTF-8. */
export function topJson(sum: TrafficSum, members: readonly MemberTraffic[]): string {
  const list = ({ rows, others }: TopList, label: (name: string) => object) => [
    ...rows.map(([name, counts]) => ({ ...label(name), ...countsJson(counts) })),
    ...(isZero(others) ? [] : [{ others: true, ...countsJson(others) }]),
  ];
  const report = {
    window_ms: sum.windowMs,
    approximate: sum.isApproximate,
    total: countsJson(sum.total),
    console: countsJson(sum.console),
    clients: list(sum.clients, clientOf),
    methods: list(sum.methods, (method) => ({ method })),
    prefixes: list(sum.prefixes, (name) => {
      const bytes = latin1ToBytes(name);
      return {
        prefix: bytes.toString("base64"),
        text: isUtf8(bytes) ? bytes.toString() : undefined,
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
        ...countsJson(sumOf([member.traffic.total])),
      }),
    })),
  };
  // JSON leaves C1 controls and bidi marks raw, and a terminal would act on them.
  const escaped = (character: string) =>
    `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return `${JSON.stringify(report).replace(/[^\0-~]/g, escaped)}\n`;
}

function countsJson({ requests, receivedBytes, sentBytes, errors, watchers }: Counts) {
  return { requests, received_bytes: receivedBytes, sent_bytes: sentBytes, errors, watchers };
}

function section(
  title: string,
  { rows, others }: TopList,
  label: (name: string) => string,
): string[] {
  return [
    "",
    line(HEAD, title),
    ...rows.map(([name, counts]) => row(counts, label(name))),
    ...(isZero(others)
      ? []
      : [row(others, title === "PREFIX" ? "(others, or no key)" : "(others)")]),
  ];
}

function row(counts: Counts, name: string): string {
  const cell = (count: keyof Counts) =>
    count.endsWith("Bytes") ? humanBytes(counts[count]) : counts[count].toLocaleString("en-US");
  return line(COUNTS.map(cell), name);
}

function line(cells: readonly string[], name: string): string {
  return `${cells.map((cell) => ` ${cell}`.padStart(COLUMN_WIDTH)).join("")}  ${name}`;
}

function isZero(counts: Counts): boolean {
  return COUNTS.every((count) => counts[count] === 0);
}

function clientOf(name: string): { readonly address: string; readonly user: string } {
  const space = name.indexOf(" ");
  return { address: name.slice(0, space), user: name.slice(space + 1) };
}

function nameOf({ name, id, endpoint }: MemberTraffic): string {
  const own = name || (id === undefined ? "" : hexId(id));
  if (id === undefined && own !== "") return own;
  return [own, endpoint]
    .filter(Boolean)
    .map((text) => shown(utf8(text)))
    .join(" at ");
}

/** A name as it is, or quoted if it has spaces or escapes, or could pass for a label. */
function shown(name: Buffer): string {
  const quoted = goQuote(name);
  return /[\\ ]|^"\(/.test(quoted) ? quoted : quoted.slice(1, -1);
}
