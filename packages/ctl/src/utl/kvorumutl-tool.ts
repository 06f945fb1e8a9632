import { completionVerb } from "../cli/completion-verb.js";
import type { FlagValues } from "../cli/flags.js";
import type { Tool } from "../cli/program.js";
import { versionText } from "../cli/version.js";
import { accept } from "./accept.js";
import { backupList } from "./backup/list.js";
import { backupRestore } from "./backup/restore.js";
import { backupVerify } from "./backup/verify.js";
import { checkEngine } from "./check-engine.js";
import { globals, type UtlContext, utlVerb } from "./context.js";
import { convert } from "./convert.js";
import { defrag } from "./defrag.js";
import { hashKv } from "./hashkv.js";
import { repair } from "./repair.js";
import { snapshotRestore } from "./snapshot-restore.js";
import { snapshotSave } from "./snapshot-save.js";
import { snapshotStatus } from "./snapshot-status.js";

const version = utlVerb({
  name: "version",
  usage: "version",
  summary: "Prints the version of kvorumutl",
  flags: {},
  async run({ io }) {
    io.stdout.write(versionText("etcdutl", "kvorumutl"));
  },
});

/** kvorumutl: etcdutl's verbs, for files and data directories of a member that does not run. */
export const kvorumutl: Tool<UtlContext> = {
  name: "kvorumutl",
  summary: "An administrative command line tool for etcd3.",
  globals,
  environmentPrefixes: [],
  entries: [
    accept,
    {
      name: "backup",
      summary: "Lists, restores and verifies a continuous backup",
      verbs: [backupList, backupRestore, backupVerify],
    },
    checkEngine,
    convert,
    defrag,
    hashKv,
    repair,
    {
      name: "snapshot",
      summary: "Manages etcd node snapshots",
      verbs: [snapshotRestore, snapshotSave, snapshotStatus],
    },
    version,
    completionVerb("kvorumutl"),
  ],
  createContext: (io, { values }) => {
    // Every global flag has a value of its own type: the program has read it so.
    return { io, flags: Object.fromEntries(values) as unknown as FlagValues<typeof globals> };
  },
  closeContext: () => undefined,
};
