import type { BackendStat } from "@kvorum/backends";
import { goDuration, humanBytes } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import type {
  defragmentDataDir,
  OpenedToDefragment,
  StoppedStoreLocation,
} from "@kvorum/server/offline";
import { failure } from "../cli/ctl-error.ts";
import { flag } from "../cli/flags.ts";
import type { Io } from "../cli/io.ts";
import { type ConsoleField, consoleLine, consoleProgress } from "./console-line.ts";
import { utlVerb } from "./context.ts";
import { asOwner } from "./owner/as-owner.ts";
import { backendFlag, stoppedMember } from "./stopped-member.ts";

export const defrag = utlVerb({
  name: "defrag",
  usage: "defrag",
  summary: "Defragments the storage of the etcd",
  flags: {
    "data-dir": flag.string("Required. Defragments a data directory not in use by etcd."),
    backend: backendFlag,
  },
  argsUsed: 0,
  async run(context, { flags }) {
    const location = stoppedMember(context, flags);
    try {
      const member = { dataDir: location.dataDir, backends: [flags.backend] };
      // It brings much of the server along, which the other verbs don't need.
      const offline = await import("@kvorum/server/offline");
      await asOwner(member, () => defragment(context.io, location, offline.defragmentDataDir));
    } catch (cause) {
      throw failure("error", cause, `Failed to defragment etcd data[${location.dataDir}]`);
    }
  },
});

async function defragment(
  io: Io,
  location: StoppedStoreLocation,
  run: typeof defragmentDataDir,
): Promise<void> {
  const startMs = nodeClock.nowMs();
  let before: OpenedToDefragment | undefined;
  const bar = consoleProgress(io, "defrag");
  let after: BackendStat;
  try {
    after = await run({
      ...location,
      onOpened: (opened) => {
        before = opened;
        consoleLine(io, "defragmenting", { path: opened.path, ...sizesOf(opened) });
      },
      onProgress: ({ doneBytes, totalBytes }) => bar.update(doneBytes, totalBytes),
    });
  } finally {
    bar.stop();
  }
  const { path, sizeBytes, sizeInUseBytes } = before!;
  const sizes = sizesOf(after);
  consoleLine(io, "finished defragmenting directory", {
    path,
    "current-db-size-bytes-diff": after.sizeBytes - sizeBytes,
    "current-db-size-bytes": sizes["current-db-size-bytes"],
    "current-db-size": sizes["current-db-size"],
    "current-db-size-in-use-bytes-diff": after.sizeInUseBytes - sizeInUseBytes,
    "current-db-size-in-use-bytes": sizes["current-db-size-in-use-bytes"],
    "current-db-size-in-use": sizes["current-db-size-in-use"],
    took: goDuration(nodeClock.nowMs() - startMs),
  });
}

function sizesOf({ sizeBytes, sizeInUseBytes }: BackendStat) {
  return {
    "current-db-size-bytes": sizeBytes,
    "current-db-size": humanBytes(sizeBytes),
    "current-db-size-in-use-bytes": sizeInUseBytes,
    "current-db-size-in-use": humanBytes(sizeInUseBytes),
  } satisfies Record<string, ConsoleField>;
}
