import { completionVerb } from "../cli/completion-verb.ts";
import { flagLines } from "../cli/help.ts";
import type { Tool } from "../cli/program.ts";
import type { Group } from "../cli/verb.ts";
import { versionText } from "../cli/version.ts";
import { auth } from "./auth/auth.ts";
import { role } from "./auth/role.ts";
import { user } from "./auth/user.ts";
import { checkDatascale } from "./check/check-datascale.ts";
import { checkPerf } from "./check/check-perf.ts";
import { checkCluster } from "./check/cluster/check-cluster.ts";
import { downgrade } from "./cluster/downgrade.ts";
import { endpoint } from "./cluster/endpoint.ts";
import { member } from "./cluster/member.ts";
import { moveLeader } from "./cluster/move-leader.ts";
import { elect } from "./concurrency/elect.ts";
import { lock } from "./concurrency/lock.ts";
import { CtlContext, offlineVerb } from "./context.ts";
import { du } from "./diagnostics/du.ts";
import { history } from "./diagnostics/history.ts";
import { revert } from "./diagnostics/revert.ts";
import { top } from "./diagnostics/top.ts";
import { globals } from "./globals.ts";
import { compaction } from "./kv/compaction.ts";
import { del } from "./kv/delete.ts";
import { get } from "./kv/get.ts";
import { put } from "./kv/put.ts";
import { txn } from "./kv/txn.ts";
import { lease } from "./lease.ts";
import { alarm } from "./maintenance/alarm.ts";
import { backupClaim } from "./maintenance/backup-claim.ts";
import { defrag } from "./maintenance/defrag.ts";
import { snapshotRestore, snapshotStatus } from "./maintenance/snapshot-offline.ts";
import { snapshotSave } from "./maintenance/snapshot-save.ts";
import { makeMirror } from "./mirror/make-mirror.ts";
import { ui } from "./ui.ts";
import { watch } from "./watch/watch.ts";

const check: Group<CtlContext> = {
  name: "check",
  summary: "commands for checking properties of the etcd cluster",
  verbs: [checkCluster, checkPerf, checkDatascale],
};

const options = offlineVerb({
  name: "options",
  usage: "options",
  summary: "Prints the flags that every command takes",
  flags: {},
  async run({ io }) {
    io.stdout.write(`${flagLines(globals, "kvorumctl").join("\n")}\n`);
  },
});

const version = offlineVerb({
  name: "version",
  usage: "version",
  summary: "Prints the version of kvorumctl",
  flags: {},
  async run({ io }) {
    io.stdout.write(versionText("etcdctl", "kvorumctl"));
  },
});

/** kvorumctl: etcdctl's verbs. */
export const kvorumctl: Tool<CtlContext> = {
  name: "kvorumctl",
  summary: "A simple command line client for etcd3.",
  globals,
  environmentPrefixes: ["ETCDCTL", "KVORUMCTL"],
  entries: [
    get,
    put,
    del,
    txn,
    compaction,
    du,
    history,
    revert,
    alarm,
    defrag,
    endpoint,
    moveLeader,
    watch,
    lock,
    elect,
    makeMirror,
    top,
    ui,
    completionVerb("kvorumctl"),
    version,
    options,
    lease,
    member,
    auth,
    check,
    downgrade,
    user,
    role,
    { name: "backup", summary: "Manages the continuous backup", verbs: [backupClaim] },
    {
      name: "snapshot",
      summary: "Manages etcd node snapshots",
      verbs: [snapshotSave, snapshotRestore, snapshotStatus],
    },
  ],
  createContext: (io, given) => new CtlContext(io, given),
  closeContext: (context) => context.close(),
};
