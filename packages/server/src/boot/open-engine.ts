import { join } from "node:path";
import { type Backend, isEngineName } from "@kvorum/backends";
import { syncNames } from "@kvorum/base";
import { readPosition } from "../data-dir/position.js";
import { filesOfStore, refuseUnnamedStore } from "../data-dir/unnamed-stores.js";
import { readValidSnapshots } from "../data-dir/wal/read-wal.js";
import type { InstallContext } from "../state-machine/store/install-snapshot.js";
import { missingEngine } from "./lost-parts.js";
import type { MemberOptions } from "./member-options.js";
import { receivedToTakeUp } from "./take-up-received.js";

type Options = Pick<MemberOptions, "autoRepair">;

/**
 * Opens the engine. If its directory is missing or empty and the WAL can't fill it, refuses and
 * leaves it as it was. Otherwise putting the real files back would mix two stores, and the next
 * start could not tell a volume that is not mounted from a store that has lost its data.
 * @throws StorageError "NOT_FOUND" | "CORRUPT"; errors of the engine
 */
export async function openEngine(context: InstallContext, options: Options): Promise<Backend> {
  const { fs, engine, dataDir, warn } = context;
  const { engineDirectory: directory } = dataDir;
  if (!dataDir.hasWal || (await filesOfStore(fs, directory)).length > 0)
    return engine.open({ directory, warn });
  const isMissing = (await fs.stat(directory)) === undefined;
  const isPersistent = engine.capabilities.persistent;
  // Other engines may keep their data in another place, so only opening them tells.
  const isBuiltIn = isEngineName(engine.name) && engine.name !== "memory";
  if (isBuiltIn) await refuseLostStore(context, isMissing && options);
  await fs.makeDirectory(directory);
  await syncNames(fs, dataDir.memberDirectory);
  const backend = await engine.open({ directory, warn });
  if (isBuiltIn || !isPersistent) return backend;
  let isEmpty = false;
  try {
    isEmpty = readPosition((bucket, key) => backend.get(bucket, key)).index === 0;
    if (isEmpty) await refuseLostStore(context, isMissing && options);
    return backend;
  } catch (error) {
    await backend.close();
    if (isEmpty) await removeNewStore(context, { isMissing });
    throw error;
  }
}

/** @param missing the member's options, if the directory is missing */
async function refuseLostStore(context: InstallContext, missing: Options | false): Promise<void> {
  const { fs, dataDir } = context;
  const position = { index: 0, term: 0 };
  const snapshots = await readValidSnapshots(fs, dataDir.walDirectory, position.index);
  const received = await receivedToTakeUp(context, { snapshots, position }).catch(
    async (error: unknown) => {
      await refuseUnnamedStore(fs, dataDir);
      throw error;
    },
  );
  // The WAL alone would do. As a repair, the loss is logged and counted.
  if (received === undefined && missing && missing.autoRepair) throw missingEngine(dataDir);
}

async function removeNewStore(
  { fs, dataDir: { engineDirectory } }: InstallContext,
  { isMissing }: { readonly isMissing: boolean },
): Promise<void> {
  const files = (await filesOfStore(fs, engineDirectory)).map((name) =>
    join(engineDirectory, name),
  );
  for (const path of isMissing ? [engineDirectory] : files)
    await fs.remove(path, { recursive: true });
}
