import { completionVerb } from "../cli/completion-verb.ts";
import type { FlagValues } from "../cli/flags.ts";
import type { Tool } from "../cli/program.ts";
import { versionText } from "../cli/version.ts";
import { accept } from "./accept.ts";
import { backupList } from "./backup/list.ts";
import { backupRestore } from "./backup/restore.ts";
import { backupVerify } from "./backup/verify.ts";
import { checkEngine } from "./check-engine.ts";
import { globals, type UtlContext, utlVerb } from "./context.ts";
import { convert } from "./convert.ts";
import { defrag } from "./defrag.ts";
import { hashKv } from "./hashkv.ts";
import { repair } from "./repair.ts";
import { snapshotRestore } from "./snapshot-restore.ts";
import { snapshotSave } from "./snapshot-save.ts";
import { snapshotStatus } from "./snapshot-status.ts";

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
