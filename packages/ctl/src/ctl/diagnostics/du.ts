import { type kvorumpb, mvccpb } from "@kvorum/api";
import { bytesToLatin1, humanBytes, latin1ToBytes } from "@kvorum/base";
import { type PrefixUsage, readKeys, type Usage, UsageTally } from "@kvorum/base/keyspace";
import type { ResponseHeader } from "@kvorum/client";
import { badArguments, CtlError } from "../../cli/ctl-error.ts";
import { flag } from "../../cli/flags.ts";
import { type GoJson, goJson, omitEmpty } from "../../output/go-json.ts";
import { type CtlContext, ctlVerb } from "../context.ts";
import { askMembers, hasCode } from "./ask-members.ts";
import { escapedFlag, keyArgument } from "./key-argument.ts";
import { counted, Report } from "./report.ts";
import { isRefusal, PAGE_BYTES_MAX, pageReader, spanOf } from "./revert-store.ts";

/** The server's limit. */
const ROWS_MAX = 1_000;
/** Rows in the lists of keys, unless --limit is given. */
const KEY_ROWS = 5;
const PREFIX_ROWS = 20;
/** A record is stored under its revision, in Kvorum as in etcd. */
const REVISION_KEY_BYTES = 17;

interface Query {
  readonly prefix: Uint8Array;
  readonly depth: number;
  readonly limit: number;
}

interface Found extends Usage {
  readonly header: ResponseHeader;
  readonly partial: boolean;
  /** Undefined from etcd, which tells nothing of past revisions. */
  readonly compactRevision: number | undefined;
  /** The part of the past revisions that a compaction at the header's revision keeps. */
  readonly retainedTombstones: number;
  readonly retainedBytes: number;
  /** From the --limits-file of the member that responded. */
  readonly limits: readonly kvorumpb.PrefixLimit[];
}

export const du = ctlVerb({
  name: "du",
  usage: "du [options] [prefix]",
  dataArgs: 1,
  summary: "Shows the store's space usage by key prefix",
  flags: {
    depth: flag.int('group keys by this many "/"-separated segments after the prefix', 1),
    limit: flag.int(`rows in each list (0 means ${PREFIX_ROWS} prefixes and ${KEY_ROWS} keys)`),
    escaped: escapedFlag,
  },
  async run(context, { args, flags: { depth, limit, escaped } }) {
    if (args.length > 1) throw badArguments("du command takes at most one argument, a prefix");
    if (depth < 1) throw badArguments(`--depth is ${depth}, but must be at least 1`);
    if (limit < 0 || limit > ROWS_MAX) {
      throw badArguments(`--limit is ${limit}, but must be from 0 to ${ROWS_MAX}`);
    }
    const report = new Report(context);
    const all = await usage(context, {
      prefix: keyArgument(args[0] ?? "", { escaped }),
      depth,
      limit: limit || PREFIX_ROWS,
    });
    const found = {
      ...all,
      largestKeys: all.largestKeys.slice(0, limit || KEY_ROWS),
      mostRewrittenKeys: all.mostRewrittenKeys.slice(0, limit || KEY_ROWS),
    };
    if (report.isJson) report.line(goJson(usageJson(report, found)));
    else printUsage(report, found);
  },
});

async function usage(context: CtlContext, query: Query): Promise<Found> {
  const client = await context.client();
  const timeoutMs = context.wholeStoreTimeoutMs;
  try {
    const found = await askMembers(client, (at) =>
      client.diagnostics.usage(query, { ...at, timeoutMs }),
    );
    return { ...found, total: found.total!, others: found.others! };
  } catch (error) {
    if (hasCode(error, "UNIMPLEMENTED")) return liveUsage(context, query);
    throw error;
  }
}

/** For etcd: reads all values, page by page at one revision. */
async function liveUsage(context: CtlContext, { prefix, depth, limit }: Query): Promise<Found> {
  const client = await context.client(context.endpoints, { receiveBytesMax: PAGE_BYTES_MAX });
  const timeout = { timeoutMs: context.timeoutMs };
  const span = spanOf(prefix, { prefix: true });
  const { header } = await client.kv.get(latin1ToBytes(span.start), timeout);
  const tally = new UsageTally({ prefix: bytesToLatin1(prefix), depth, rowsMax: limit });
  try {
    for await (const pair of readKeys(pageReader(client, timeout), span, header.revision)) {
      const record = mvccpb.KeyValue.encode({ ...pair, key: latin1ToBytes(pair.key) }).finish();
      const liveBytes = REVISION_KEY_BYTES + record.length;
      tally.add(pair.key, { liveBytes, historyBytes: 0, revisions: 1 });
    }
  } catch (cause) {
    if (!isRefusal(cause, "compacted")) throw cause;
    const text = `revision ${header.revision} was compacted while it was read`;
    throw new CtlError("error", `${text}: try again, or give a longer prefix`, { cause });
  }
  const noPastRevisions = { compactRevision: undefined, retainedTombstones: 0, retainedBytes: 0 };
  return { header, ...tally.end(), partial: false, limits: [], ...noPastRevisions };
}

function printUsage(report: Report, found: Found): void {
  const { total, others, header } = found;
  const hasPastRevisions = found.compactRevision !== undefined;
  const bytesOf = (row: PrefixUsage) => row.liveBytes + row.historyBytes;
  const nameOf = (row: PrefixUsage) => report.text(row.prefix) + (row.truncated ? " ..." : "");
  const sizes = (row: PrefixUsage) => [
    humanBytes(row.liveBytes),
    hasPastRevisions ? humanBytes(row.historyBytes) : "-",
  ];
  const group = (row: PrefixUsage, name = nameOf(row)) => [
    `${Math.round((100 * bytesOf(row)) / Math.max(1, bytesOf(total)))}%`,
    String(row.keys),
    ...sizes(row),
    name,
  ];
  const rows = found.prefixes.map((row) => group(row));
  if (others.revisions > 0) rows.push(group(others, "(all others)"));
  rows.push(group(total, `(total at revision ${header.revision})`));
  report.columns({ head: ["share", "keys", "live", "history", "prefix"], rows });
  printLimits(report, found);
  const lists = {
    "largest keys": found.largestKeys,
    "most rewritten keys": found.mostRewrittenKeys,
  };
  for (const [title, keys] of Object.entries(lists)) {
    if (keys.length === 0) continue;
    report.line();
    report.columns({
      head: ["revisions", "live", "history", title],
      rows: keys.map((row) => [
        hasPastRevisions ? String(row.revisions) : "-",
        ...sizes(row),
        nameOf(row),
      ]),
    });
  }
  report.line();
  const listed = [...found.prefixes, ...found.largestKeys, ...found.mostRewrittenKeys];
  if (listed.some((row) => nameOf(row).includes("\\"))) {
    report.line(
      "To give du, history or revert a name with a \\, put it in '...' and add --escaped.",
    );
  }
  if (hasPastRevisions) report.line(compactionText(found));
  else report.line("This server reports no history, so only live keys are counted.");
  if (found.partial) report.line("Only the keys that you may read are counted.");
}

function printLimits(report: Report, { limits }: Found): void {
  if (limits.length === 0) return;
  const rows = limits.map(({ prefix, unit, max, used }) => [
    max === 0 ? "-" : `${Math.floor((100 * used) / max)}%`,
    ...[used, max].map((amount) =>
      unit === "bytes" ? humanBytes(amount) : counted(amount, "key"),
    ),
    report.text(prefix),
  ]);
  report.line();
  report.columns({ head: ["full", "live", "limit", "limited prefix"], rows });
}

function compactionText(found: Found): string {
  const { header, total, compactRevision, retainedTombstones, retainedBytes } = found;
  const records = total.revisions - total.keys - retainedTombstones;
  const old = `${humanBytes(total.historyBytes - retainedBytes)} in ${counted(records, "old record")}`;
  const now =
    compactRevision !== header.revision
      ? `A compaction at revision ${header.revision} would free ${old} of these keys.`
      : `The store is already compacted at revision ${header.revision}${records > 0 ? `, and still holds ${old} of these keys` : ""}.`;
  if (retainedTombstones === 0) return now;
  const retained = `${humanBytes(retainedBytes)} in ${counted(retainedTombstones, "tombstone")}`;
  return `${now}\nOnly a compaction after the next write frees the ${retained} of that revision.`;
}

function usageJson(report: Report, found: Found): GoJson {
  const ifReported = <Value>(value: Value) =>
    found.compactRevision === undefined ? undefined : value;
  const row = (of: PrefixUsage) => ({
    prefix: of.prefix,
    truncated: omitEmpty(of.truncated),
    keys: of.keys,
    live_bytes: of.liveBytes,
    history_bytes: ifReported(of.historyBytes),
    revisions: ifReported(of.revisions),
  });
  return {
    header: report.header(found.header),
    total: row(found.total),
    prefixes: found.prefixes.map(row),
    others: row(found.others),
    largest_keys: found.largestKeys.map(row),
    most_rewritten_keys: ifReported(found.mostRewrittenKeys.map(row)),
    compact_revision: found.compactRevision,
    retained_tombstones: ifReported(found.retainedTombstones),
    retained_bytes: ifReported(found.retainedBytes),
    partial: found.partial,
    limits: found.limits.length === 0 ? undefined : found.limits.map((limit) => ({ ...limit })),
  };
}
