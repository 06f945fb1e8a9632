import { join } from "node:path";
import { ENGINE_NAMES, loadEngine, lockDirectory, OPTIONAL_ENGINE_NAMES } from "@kvorum/backends";
import { hexId } from "@kvorum/base";
import { nodeClock, nodeFileSystem } from "@kvorum/base/node";
import { type RestoreOptions, type RestoreReport, restoreSnapshot } from "@kvorum/server/storage";
import { badArguments, CtlError, failure } from "../cli/ctl-error.ts";
import { type FlagValues, flag } from "../cli/flags.ts";
import type { Io } from "../cli/io.ts";
import type { Invocation } from "../cli/verb.ts";
import { consoleLine, consoleProgress } from "./console-line.ts";
import { utlVerb } from "./context.ts";
import { restoreAsOwner } from "./owner/as-owner.ts";
import { warnOfAlarms } from "./restored-alarms.ts";

export const restoreFlags = {
  "data-dir": flag.string("Path to the output data directory"),
  "wal-dir": flag.string("Path to the WAL directory (use --data-dir if none given)"),
  "initial-cluster": flag.string(
    "Initial cluster configuration for restore bootstrap",
    "default=http://localhost:2380",
  ),
  "initial-cluster-token": flag.string(
    "Initial cluster token for the etcd cluster during restore bootstrap",
    "etcd-cluster",
  ),
  "initial-advertise-peer-urls": flag.string(
    "List of this member's peer URLs to advertise to the rest of the cluster",
    "http://localhost:2380",
  ),
  name: flag.string("Human-readable name for this member", "default"),
  "skip-hash-check": flag.bool(
    "Ignore snapshot integrity hash value (required if copied from data directory)",
  ),
  "initial-memory-map-size": flag.uint("Accepted and ignored: no engine needs it"),
  "bump-revision": flag.uint(
    "How much to increase the latest revision after restore; 0 keeps the revisions and their " +
      "history (default: the first leader takes a new revision from its clock, and compacts)",
  ),
  "mark-compacted": flag.bool(
    "Mark the latest revision after restore as the point of scheduled compaction (required if " +
      "--bump-revision > 0, disallowed otherwise)",
  ),
  backend: flag.string(
    `Storage engine to restore into: ${[...ENGINE_NAMES, ...OPTIONAL_ENGINE_NAMES].join(", ")}, ` +
      "or a module name or path",
    "lmdb",
  ),
} as const;

type Given = FlagValues<typeof restoreFlags> & { readonly jumps: boolean };

/** Without either flag the revision jumps, so that no client resumes in the restored history. */
export function withDefaultJump<F extends typeof restoreFlags>(call: Invocation<F>) {
  return { ...call.flags, jumps: !call.isSet("bump-revision") && !call.isSet("mark-compacted") };
}

const JUMP_NOTICE =
  "the cluster will take a new revision from the clock when it starts, and compact the earlier " +
  "ones, so that watchers list again; --bump-revision 0 keeps the revisions";

export const snapshotRestore = utlVerb({
  name: "restore",
  usage: "restore <filename> --data-dir {output dir} [options]",
  summary: "Restores an etcd member snapshot to an etcd directory",
  flags: restoreFlags,
  async run({ io }, call) {
    const { args } = call;
    const given = withDefaultJump(call);
    const [file] = args;
    if (file === undefined || args.length !== 1) {
      throw badArguments("snapshot restore requires exactly one argument");
    }
    if (given["bump-revision"] > 0 !== given["mark-compacted"]) {
      throw badArguments("--mark-compacted required if --revision-bump > 0");
    }
    try {
      await restoreMember(io, file, given);
      await warnOfAlarms(io, file);
    } catch (cause) {
      if (isAbsent(cause, file))
        throw new CtlError("error", `open ${file}: no such file or directory`);
      throw failure("error", cause);
    }
  },
});

/** Whether the snapshot itself is not there. */
function isAbsent(error: unknown, file: string): boolean {
  const cause = error instanceof Error ? (error.cause as NodeJS.ErrnoException) : undefined;
  return cause?.code === "ENOENT" && cause.path === file;
}

export async function restoreOptionsOf(file: string, given: Given): Promise<RestoreOptions> {
  return {
    fs: nodeFileSystem,
    file,
    engine: await loadEngine(given.backend),
    name: given.name,
    dataDir: given["data-dir"] || `${given.name}.etcd`,
    walDir: given["wal-dir"] || undefined,
    initialCluster: given["initial-cluster"],
    initialClusterToken: given["initial-cluster-token"],
    initialAdvertisePeerUrls: given["initial-advertise-peer-urls"].split(","),
    skipHashCheck: given["skip-hash-check"],
    bumpRevision: given["bump-revision"],
    markCompacted: given["mark-compacted"],
    jumps: given.jumps,
    wallMs: nodeClock.wallMs(),
    lock: lockDirectory,
  };
}

export async function restoreMember(io: Io, file: string, given: Given): Promise<RestoreReport> {
  const options = await restoreOptionsOf(file, given);
  const { dataDir, walDir, engine } = options;
  const places = {
    path: file,
    "wal-dir": walDir ?? join(dataDir, "member", "wal"),
    "data-dir": dataDir,
    "snap-dir": join(dataDir, "member", "snap"),
    backend: engine.name,
  };
  consoleLine(io, "restoring snapshot", places);
  let report: RestoreReport;
  const bar = consoleProgress(io, "restore");
  let interrupted: AbortSignal | undefined;
  const onProgress = ({ doneBytes, totalBytes }: { doneBytes: number; totalBytes: number }) => {
    // Requested only now: until there is a store to remove, a signal may simply end the process.
    interrupted ??= io.interrupted;
    interrupted.throwIfAborted();
    bar.update(doneBytes, totalBytes);
  };
  try {
    const restore = () => restoreSnapshot({ ...options, onProgress }).finally(() => bar.stop());
    const member = { dataDir, walDir, backends: [given.backend], inputs: [file] };
    report = await restoreAsOwner(io, member, restore);
  } catch (error) {
    throw interrupted?.aborted ? new CtlError("interrupted", "context canceled") : error;
  }
  for (const member of report.cluster.members) {
    consoleLine(io, "added member", {
      "cluster-id": hexId(report.cluster.id),
      // No member runs here.
      "local-member-id": "0",
      "added-peer-id": hexId(member.id),
      "added-peer-peer-urls": member.peerUrls,
      "added-peer-is-learner": member.isLearner,
    });
  }
  consoleLine(io, "restored snapshot", places);
  if (given.jumps) consoleLine(io, JUMP_NOTICE);
  return report;
}
