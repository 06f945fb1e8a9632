import { loadEngine } from "@kvorum/backends";
import { parseBackupUrl } from "@kvorum/backup";
import { messageOf } from "@kvorum/base";
import { nodeClock, nodeFileSystem } from "@kvorum/base/node";
import type { Plan, PlanContext, RepairReport, SourceContext } from "@kvorum/server/repair";
import { engineOf, loadStoredEngine, readStoredEngine } from "@kvorum/server/storage";
import { badArguments, CtlError, failure } from "../cli/ctl-error.ts";
import { type FlagValues, flag } from "../cli/flags.ts";
import { archiveFlags, withArchive } from "./backup/archive-access.ts";
import { consoleProgress, consoleWarning } from "./console-line.ts";
import { type UtlContext, utlVerb } from "./context.ts";
import { asOwner } from "./owner/as-owner.ts";
import { lockWithin } from "./stopped-member.ts";

// The WAL decides which timeline is the member's.
const { timeline: _, ...accessFlags } = archiveFlags;

const flags = {
  "data-dir": flag.string("Required. Path to the data directory of a stopped member"),
  "wal-dir": flag.string("Path to the WAL directory (use --data-dir if none given)"),
  backend: flag.string("The module that wrote the data, if its engine is not built in"),
  snapshot: flag.string("Take the store from this snapshot file of the cluster, also one of etcd"),
  "skip-hash-check": flag.bool("Ignore the snapshot's hash (required if copied from etcd's files)"),
  force: flag.bool("Take a snapshot whose history is neither proven nor refuted"),
  "backup-url": flag.string("Take the store from this backup: file:///DIR or s3://BUCKET/PREFIX"),
  ...accessFlags,
  "dry-run": flag.bool("Check the source against the WAL, without repairing"),
} as const;

type Given = FlagValues<typeof flags>;
type Planner = (context: PlanContext & SourceContext) => Promise<Plan>;

export const repair = utlVerb({
  name: "repair",
  usage: "repair --data-dir {member's dir} [--snapshot {file} | --backup-url {url}] [options]",
  summary: "Replaces the store of a stopped member, and keeps its WAL",
  description:
    "Puts a good store of the same cluster under the WAL of a stopped member. It stays the same\n" +
    "member, and loses nothing that it has acknowledged. Without a source, the WAL must be complete.",
  flags,
  argsUsed: 0,
  async run(context, { flags: given }) {
    const { io } = context;
    const { "data-dir": dataDir, snapshot, "backup-url": url } = given;
    if (dataDir === "") throw new CtlError("error", 'required flag(s) "data-dir" not set');
    if (snapshot !== "" && url !== "")
      throw badArguments("give --snapshot or --backup-url, not both");
    const report = await (url === "" ? fromFile(context, given) : fromArchive(context, given));
    io.stdout.write(conclusion(given, report));
  },
});

async function fromFile(context: UtlContext, given: Given): Promise<RepairReport> {
  const { snapshot: path, force: isForced, "skip-hash-check": skipHashCheck } = given;
  if (path === "") return repairMember(context, given, { plan: undefined, inputs: [] });
  const { planFromSnapshot } = await import("@kvorum/server/repair");
  const plan: Planner = (member) => planFromSnapshot({ path, isForced, skipHashCheck }, member);
  return repairMember(context, given, { plan, inputs: [path] });
}

function fromArchive(context: UtlContext, given: Given): Promise<RepairReport> {
  const args = [given["backup-url"]];
  return withArchive(context.io, { args, flags: { ...given, timeline: "" } }, async (archive) => {
    const { planFromArchive } = await import("@kvorum/server/backup");
    const url = parseBackupUrl(given["backup-url"]);
    const inputs = url.kind === "file" ? [url.directory] : [];
    const plan: Planner = (member) => planFromArchive(archive, member);
    return repairMember(context, given, { plan, inputs });
  });
}

async function repairMember(
  { io, flags: globals }: UtlContext,
  given: Given,
  { plan, inputs }: { readonly plan: Planner | undefined; readonly inputs: readonly string[] },
): Promise<RepairReport> {
  // It brings much of the server along, which the other verbs don't need.
  const { repairDataDir } = await import("@kvorum/server/repair");
  const { interrupted: signal } = io;
  const location = { dataDir: given["data-dir"], walDir: given["wal-dir"] || undefined };
  const progress = consoleProgress(io, "repair");
  const work = async () =>
    repairDataDir({
      ...location,
      fs: nodeFileSystem,
      clock: nodeClock,
      engine: await loadMemberEngine(given),
      plan,
      isDryRun: given["dry-run"],
      signal,
      lockDirectory: (directory) => lockWithin(directory, globals.timeout, signal),
      warn: (message) => consoleWarning(io, message),
      onProgress: (doneBytes, totalBytes) => progress.update(doneBytes, totalBytes),
    });
  try {
    return await asOwner({ ...location, backends: [given.backend], inputs }, work);
  } catch (cause) {
    if (signal.aborted) throw new CtlError("interrupted", "context canceled");
    if (cause instanceof CtlError) throw cause;
    const refusal = `${location.dataDir} was not repaired: ${messageOf(cause)}`;
    throw failure("error", new Error(refusal, { cause }));
  } finally {
    progress.stop();
  }
}

async function loadMemberEngine({ "data-dir": dataDir, backend }: Given) {
  const stored = await readStoredEngine(nodeFileSystem, dataDir);
  if (stored === undefined) {
    // Says more about a directory of etcd.
    await engineOf(nodeFileSystem, dataDir);
    const remedy = "give --data-dir the directory that contains member/";
    throw new CtlError("error", `${dataDir} holds no data of a member: ${remedy}`);
  }
  const named = backend === "" ? undefined : await loadEngine(backend);
  if (named !== undefined && named.name !== stored.engine) {
    const what = `${dataDir} holds data of the engine "${stored.engine}", not "${named.name}"`;
    throw new CtlError("error", `${what}: repair it first, then use kvorumutl convert`);
  }
  return loadStoredEngine(stored, { named, howToName: "--backend PATH_OR_PACKAGE" });
}

function conclusion(given: Given, report: RepairReport): string {
  const { index, source, checked, unchecked, walLastIndex, evidence } = report;
  const what = `${given["data-dir"]} from ${source}${index > 0 ? `, at index ${index}` : ""}`;
  const lines = given["dry-run"]
    ? [`Would repair ${what}.`, checked, unchecked, "Nothing was repaired."]
    : [
        `Repaired ${what}.`,
        checked,
        index < walLastIndex && `The next start replays the WAL up to index ${walLastIndex}.`,
        evidence &&
          `The old store is kept in ${evidence} until the next repair, and may be deleted.`,
      ];
  return `${lines.filter(Boolean).join("\n")}\n`;
}
