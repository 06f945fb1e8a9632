import { completionVerb } from "../cli/completion-verb.js";
import { flagLines } from "../cli/help.js";
import type { Tool } from "../cli/program.js";
import type { Group } from "../cli/verb.js";
import { versionText } from "../cli/version.js";
import { auth } from "./auth/auth.js";
import { role } from "./auth/role.js";
import { user } from "./auth/user.js";
import { checkDatascale } from "./check/check-datascale.js";
import { checkPerf } from "./check/check-perf.js";
import { checkCluster } from "./check/cluster/check-cluster.js";
import { downgrade } from "./cluster/downgrade.js";
import { endpoint } from "./cluster/endpoint.js";
import { member } from "./cluster/member.js";
import { moveLeader } from "./cluster/move-leader.js";
import { elect } from "./concurrency/elect.js";
import { lock } from "./concurrency/lock.js";
import { CtlContext, offlineVerb } from "./context.js";
import { du } from "./diagnostics/du.js";
import { history } from "./diagnostics/history.js";
import { revert } from "./diagnostics/revert.js";
import { top } from "./diagnostics/top.js";
import { globals } from "./globals.js";
import { compaction } from "./kv/compaction.js";
import { del } from "./kv/delete.js";
import { get } from "./kv/get.js";
import { put } from "./kv/put.js";
import { txn } from "./kv/txn.js";
import { lease } from "./lease.js";
import { alarm } from "./maintenance/alarm.js";
import { defrag } from "./maintenance/defrag.js";
import { snapshotRestore, snapshotStatus } from "./maintenance/snapshot-offline.js";
import { snapshotSave } from "./maintenance/snapshot-save.js";
import { makeMirror } from "./mirror/make-mirror.js";
import { ui } from "./ui.js";
import { watch } from "./watch/watch.js";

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
    {
      name: "snapshot",
      summary: "Manages etcd node snapshots",
      verbs: [snapshotSave, snapshotRestore, snapshotStatus],
    },
  ],
  createContext: (io, given) => new CtlContext(io, given),
  closeContext: (context) => context.close(),
};
