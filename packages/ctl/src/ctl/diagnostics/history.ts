import { hexId, humanBytes } from "@kvorum/base";
import type { Client, KeyHistoryResponse } from "@kvorum/client";
import { badArguments, CtlError, errorText } from "../../cli/ctl-error.ts";
import { flag } from "../../cli/flags.ts";
import { warn } from "../../cli/warn.ts";
import { type GoJson, goJson, omitEmpty } from "../../output/go-json.ts";
import { clusterEndpoints } from "../cluster-endpoints.ts";
import { type CtlContext, ctlVerb } from "../context.ts";
import { isSerializable } from "../kv/consistency.ts";
import { askMembers, hasCode } from "./ask-members.ts";
import { escapedFlag, keyArgument } from "./key-argument.ts";
import { Report, timeText } from "./report.ts";

/** The server's limit for one request. */
const PAGE_VERSIONS = 1_000;
const BACKSLASH = 0x5c;

type Version = KeyHistoryResponse["versions"][number];

export const history = ctlVerb({
  name: "history",
  usage: "history [options] <key>",
  dataArgs: 1,
  summary: "Shows a key's versions and deletions, with their times",
  flags: {
    limit: flag.uint("show this many of the newest versions (0 means all)", 100),
    values: flag.bool("show the values too"),
    consistency: flag.string("Linearizable(l) or Serializable(s)", "l"),
    cluster: flag.bool("ask all members of the cluster for times that are unknown"),
    escaped: escapedFlag,
  },
  async run(context, { args, flags }) {
    const key = keyArgument(args[0] ?? "", flags);
    if (args.length !== 1 || key.length === 0) {
      throw badArguments("history command needs one argument, a key");
    }
    const report = new Report(context);
    const query = {
      key,
      withValues: flags.values,
      serializable: isSerializable(flags.consistency),
    };
    const client = await context.client(await clusterEndpoints(context, flags));
    const versions: Version[] = [];
    let page: KeyHistoryResponse;
    do {
      const limit = Math.min(PAGE_VERSIONS, (flags.limit || Infinity) - versions.length);
      const request = { ...query, limit, beforeRevision: versions.at(-1)?.revision ?? 0 };
      page = await askMembers(client, (at) =>
        client.diagnostics.keyHistory(request, { ...at, timeoutMs: context.timeoutMs }),
      ).catch(explainUnimplemented);
      await addTimes(context, client, page);
      versions.push(...page.versions);
    } while (page.more && versions.length !== flags.limit);
    const found = { ...page, versions };
    if (report.isJson) report.line(goJson(versionsJson(report, { key, found, ...flags })));
    else printVersions(report, { key, found, ...flags });
  },
});

interface VersionListing {
  readonly key: Uint8Array;
  readonly found: KeyHistoryResponse;
  readonly values: boolean;
  readonly cluster: boolean;
  readonly escaped: boolean;
}

function explainUnimplemented(cause: unknown): never {
  if (!hasCode(cause, "UNIMPLEMENTED")) throw cause;
  const text =
    "no endpoint lists a key's history: etcd and older releases don't. " +
    "`watch --rev N` replays its changes, without times";
  throw new CtlError("error", text, { cause });
}

/** Fills in the times that the responding member didn't know from the other endpoints. */
async function addTimes(context: CtlContext, client: Client, page: KeyHistoryResponse) {
  const unknown = page.versions.filter(({ timeMs }) => timeMs === 0);
  if (unknown.length === 0 || client.endpoints.length === 1) return;
  const revisions = unknown.map(({ revision }) => revision);
  const timeoutMs = context.flags["dial-timeout"] || context.timeoutMs;
  const ask = async (endpoint: string) => {
    try {
      const response = await client.diagnostics.revisionTimes(revisions, { endpoint, timeoutMs });
      if (response.header.clusterId !== page.header.clusterId) return;
      for (const [i, version] of unknown.entries())
        version.timeMs ||= Number(response.timesMs[i] ?? 0);
    } catch (error) {
      if (hasCode(error, "UNIMPLEMENTED")) return;
      warn(context.io, `failed to ask ${endpoint} for times: ${errorText(error)}`);
    }
  };
  await Promise.all(client.endpoints.map(ask));
}

function printVersions(
  report: Report,
  { key, found, values, cluster, escaped }: VersionListing,
): void {
  const { versions, more, compactRevision } = found;
  const row = (one: Version) => [
    String(one.revision),
    timeText(one.timeMs) ?? "unknown",
    ...(one.deleted ? ["-", "-"] : [String(one.version), humanBytes(one.valueBytes)]),
    one.lease === 0n ? "-" : hexId(one.lease),
    eventOf(one),
    ...(values ? [one.deleted ? "-" : report.text(one.value)] : []),
  ];
  const head = [
    "revision",
    "time",
    "version",
    "size",
    "lease",
    "event",
    ...(values ? ["value"] : []),
  ];
  if (versions.length === 0) report.line(`No version of ${report.text(key)} is stored.`);
  else report.columns({ head, rows: versions.map(row) });
  if (versions.length === 0 && !escaped && key.includes(BACKSLASH)) {
    report.line("If its backslashes are escapes, as du prints them, add --escaped.");
  }
  if (more) report.line("There are older versions; --limit 0 shows all.");
  else if (compactRevision > 0) {
    report.line(
      `Versions that were replaced or deleted before revision ${compactRevision} are compacted.`,
    );
  }
  if (!cluster && versions.some(({ timeMs }) => timeMs === 0)) {
    report.line("Another member may know the unknown times; --cluster asks all.");
  }
}

function versionsJson(report: Report, { key, found, values }: VersionListing): GoJson {
  const versions = found.versions.map((one) => ({
    revision: one.revision,
    time: timeText(one.timeMs) ?? null,
    deleted: one.deleted,
    version: omitEmpty(one.version),
    create_revision: omitEmpty(one.createRevision),
    lease: omitEmpty(one.lease),
    value_bytes: one.deleted ? undefined : one.valueBytes,
    value: values && !one.deleted ? one.value : undefined,
  }));
  const { header, more, compactRevision } = found;
  return { header: report.header(header), key, versions, more, compact_revision: compactRevision };
}

function eventOf({ deleted, version }: Version): string {
  if (deleted) return "deleted";
  return version === 1 ? "created" : "updated";
}
