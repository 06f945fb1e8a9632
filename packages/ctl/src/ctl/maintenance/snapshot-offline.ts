// `snapshot restore` and `snapshot status` as etcdctl had them up to 3.5. They load kvorumutl's
// code on demand, so that the other verbs start without the engines.
import { badArguments } from "../../cli/ctl-error.ts";
import { flag } from "../../cli/flags.ts";
import type { UtlContext } from "../../utl/context.ts";
import { type CtlContext, offlineVerb } from "../context.ts";

export const snapshotRestore = offlineVerb({
  name: "restore",
  usage: "restore <filename> [options]",
  summary: "[deprecated] Restores an etcd member snapshot to an etcd directory",
  description: "Moved to `kvorumutl snapshot restore ...`",
  flags: {
    "data-dir": flag.string("Path to the data directory"),
    "wal-dir": flag.string("Path to the WAL directory (use --data-dir if none given)"),
    "initial-cluster": flag.string(
      "Initial cluster configuration",
      "default=http://localhost:2380",
    ),
    "initial-cluster-token": flag.string("Initial cluster token", "etcd-cluster"),
    "initial-advertise-peer-urls": flag.string("This member's peer URLs", "http://localhost:2380"),
    name: flag.string("Human-readable name for this member", "default"),
    "skip-hash-check": flag.bool("Ignore snapshot integrity hash value"),
    "initial-memory-map-size": flag.uint("Accepted and ignored: no engine needs it"),
    "bump-revision": flag.uint(
      "How much to increase the latest revision after restore (default: by the clock)",
    ),
    "mark-compacted": flag.bool("Mark the latest revision after restore as compacted"),
    backend: flag.string("Storage engine to restore into", "lmdb"),
  },
  async run(context, invocation) {
    context.io.stderr.write("Deprecated: Use `etcdutl snapshot restore` instead.\n\n");
    const { snapshotRestore: restore } = await import("../../utl/snapshot-restore.ts");
    const defaults = Object.entries(restore.flags).map(([name, { initial }]) => [name, initial]);
    const flags = { ...Object.fromEntries(defaults), ...invocation.flags };
    await restore.run(utlContextOf(context), { ...invocation, flags });
  },
});

export const snapshotStatus = offlineVerb({
  name: "status",
  needsFullName: true,
  usage: "status <filename>",
  summary: "[deprecated] Gets backend snapshot status of a given file",
  description: `Prints hash, revision, total keys and total size. As in etcdctl 3.5, total keys counts all records.
Moved to \`kvorumutl snapshot status ...\`, which counts live keys.`,
  flags: {},
  async run(context, { args }) {
    context.io.stderr.write("Deprecated: Use `etcdutl snapshot status` instead.\n\n");
    const [path] = args;
    if (path === undefined || args.length !== 1) {
      throw badArguments("snapshot status requires exactly one argument");
    }
    const { printLegacyStatus } = await import("../../utl/legacy-status.ts");
    await printLegacyStatus(utlContextOf(context), path);
  },
});

/** Neither verb waits for a lock, so the timeout is unused. */
function utlContextOf({ io, flags }: CtlContext): UtlContext {
  return { io, flags: { "write-out": flags["write-out"], timeout: 0 } };
}
