// The sources of a repair that lie within the member's own data directory.
import { basename, join } from "node:path";
import { checkStore } from "@kvorum/mvcc";
import { readReceivedMarks } from "../../../data-dir/stores/received-marks.ts";
import { filesOfStore } from "../../../data-dir/stores/unnamed-stores.ts";
import { readStoreHead } from "../../../replication/consensus/log/complete-snapshot.ts";
import { isCorruption } from "../../../state-machine/store/is-corruption.ts";
import { placeStore } from "../placement.ts";
import { RepairError } from "../repair-error.ts";
import { buildNewStore } from "../replace-store.ts";
import type { NewStore, RepairContext, RepairSource, SourceContext } from "./source.ts";

/** An empty store, to which the whole log is applied. */
export const ownWal: RepairSource = {
  name: "its own WAL",
  async fetch(context) {
    const { wal, engine, warn } = context;
    if (!wal.isComplete) {
      throw new RepairError("UNSUITABLE", `it has only the entries after index ${wal.base.index}`);
    }
    const head = { index: 0, term: 0, members: [], removed: [], clusterVersion: undefined };
    const store = { head, placement: "within", source: ownWal.name } as const;
    return buildNewStore(context, store, (directory) => engine.open({ directory, warn }));
  },
};

type Finding = SourceContext & Pick<RepairContext, "dataDir" | "wal" | "warn">;

/**
 * Finds a complete store that an interrupted repair or a leader's snapshot has left behind. The
 * store must be intact and fit the WAL. Its history needs no proof, because it was accepted before
 * it was marked as complete.
 */
export async function findMarkedStore(context: Finding): Promise<NewStore | undefined> {
  const { fs, dataDir, warn } = context;
  for (const { name, index } of (await readReceivedMarks(context)).toReversed()) {
    const directory = join(dataDir.memberDirectory, name);
    const isInUse = name === basename(dataDir.engineDirectory);
    if (index === 0 || isInUse || (await filesOfStore(fs, directory)).length === 0) continue;
    try {
      return { name, source: "a store received earlier", ...(await examine(context, directory)) };
    } catch (error) {
      if (!(error instanceof RepairError) && !isCorruption(error)) throw error;
      warn(`${directory} is of no use for the repair: ${error.message}`);
    }
  }
  return undefined;
}

async function examine(
  { engine, warn, wal, signal }: Finding,
  directory: string,
): Promise<Pick<NewStore, "head" | "placement">> {
  const backend = await engine.open({ directory, warn });
  try {
    const view = await backend.view();
    try {
      const head = await readStoreHead(view);
      const placement = placeStore(wal, head);
      await checkStore(view, { signal });
      return { head, placement };
    } finally {
      await view.close();
    }
  } finally {
    await backend.close();
  }
}
