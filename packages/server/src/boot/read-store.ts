// Step 2 of the start (ARCHITECTURE.md): opens the engine, and reads what the judge needs to know
// about its store.
import { join } from "node:path";
import { type Backend, type Bucket, isEngineName, type View } from "@kvorum/backends";
import { asBuffer, syncNames } from "@kvorum/base";
import { checkStore } from "@kvorum/mvcc";
import { readStoredHistory } from "../data-dir/history/history.ts";
import { EMPTY_STORE, type StoreSummary } from "../data-dir/judge/judge.ts";
import { readPosition } from "../data-dir/stores/position.ts";
import { filesOfStore } from "../data-dir/stores/unnamed-stores.ts";
import { FOUNDING_TERM } from "../data-dir/wal/records.ts";
import type { InstallContext } from "../state-machine/store/install-snapshot.ts";

export interface FoundStore {
  readonly summary: StoreSummary;
  /** Undefined if the store has no files, and has not been created yet. */
  readonly backend: Backend | undefined;
  /** Set if the store has neither files nor data. */
  readonly absence: "missing" | "empty" | undefined;
  /** Returns the engine, for a member that goes on with this store. An absent store is created. */
  use(): Promise<Backend>;
  /** Closes the engine, and leaves an absent store as it was found. Later calls do nothing. */
  close(): Promise<void>;
}

/**
 * An absent store is not created before it is judged. Otherwise putting the real files back would
 * mix two stores, and the next start could not tell a volume that is not mounted from a store that
 * has lost its data.
 * @throws errors of the engine; as `summarizeStore`
 */
export async function readStore(context: InstallContext): Promise<FoundStore> {
  const { fs, engine, dataDir, warn } = context;
  const { engineDirectory: directory } = dataDir;
  const hasNoFiles = (await filesOfStore(fs, directory)).length === 0;
  const absence = hasNoFiles ? ((await fs.stat(directory)) ? "empty" : "missing") : undefined;
  const isPersistent = engine.capabilities.persistent;
  // Other engines may keep their data in another place, so only opening them tells.
  const isBuiltIn = isEngineName(engine.name) && engine.name !== "memory";
  if (absence !== undefined && (isBuiltIn || !isPersistent)) {
    const summary = { ...EMPTY_STORE, isPersistent };
    return {
      summary,
      backend: undefined,
      absence,
      use: () => createStore(context),
      close: async () => {},
    };
  }
  const backend = await (absence ? createStore(context) : engine.open({ directory, warn }));
  try {
    const summary = await summarizeStore(backend);
    const isAbsent = absence !== undefined && summary.position.index === 0;
    let isClosed = false;
    const close = async (): Promise<void> => {
      if (isClosed) return;
      isClosed = true;
      await backend.close();
      if (isAbsent) await removeCreated(context, absence);
    };
    return {
      backend,
      summary: { ...summary, isPersistent },
      absence: isAbsent ? absence : undefined,
      use: async () => backend,
      close,
    };
  } catch (error) {
    // The first error says what is wrong, and a corrupt engine may fail to close.
    await backend.close().catch(() => {});
    throw error;
  }
}

/** Opens the engine in a directory that may not exist yet. */
async function createStore({ fs, engine, dataDir, warn }: InstallContext): Promise<Backend> {
  await fs.makeDirectory(dataDir.engineDirectory);
  await syncNames(fs, dataDir.memberDirectory);
  return engine.open({ directory: dataDir.engineDirectory, warn });
}

async function removeCreated(
  { fs, dataDir: { engineDirectory: directory } }: InstallContext,
  absence: FoundStore["absence"],
): Promise<void> {
  const files = (await filesOfStore(fs, directory)).map((name) => join(directory, name));
  for (const path of absence === "missing" ? [directory] : files)
    await fs.remove(path, { recursive: true });
}

/**
 * Verifies the records by which a store is matched with its WAL, and reads them. A lookup would
 * simply miss a record that is lost or whose key is corrupt, and a missing record has a meaning:
 * that no entry was applied yet, or that the WAL is of another cluster.
 * @throws BackendError "CORRUPT"; MvccError "LOST"
 */
export async function summarizeStore(backend: Backend): Promise<StoreSummary> {
  const view = await backend.view();
  try {
    await checkStore(view, { buckets: ["members", "members_removed", "meta"] });
    const members = new Set<string>();
    for (const bucket of ["members", "members_removed"] as const) {
      for await (const { keys } of view.scan(bucket)) {
        for (const key of keys) members.add(asBuffer(key).toString());
      }
    }
    const get = backend.get.bind(backend);
    const position = readPosition(get);
    const isRestored = position.term === FOUNDING_TERM && (await hasRecords(view, "key"));
    const isPersistent = backend.capabilities.persistent;
    return { position, history: readStoredHistory(get), members, isRestored, isPersistent };
  } finally {
    await view.close();
  }
}

async function hasRecords(view: View, bucket: Bucket): Promise<boolean> {
  for await (const _ of view.scan(bucket)) return true;
  return false;
}
