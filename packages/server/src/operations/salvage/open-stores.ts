// Opens the stores that a salvage reads: the member's own, snapshots, and other members' directories.
import { join } from "node:path";
import { type Engine, isEngineName, lockDirectory, openRemains } from "@kvorum/backends";
import { readBoltFile, verifySnapshotFile } from "@kvorum/backends/boltfile";
import { withoutRemedy } from "@kvorum/base";
import { engineOf } from "../../data-dir/data-dir.ts";
import { dataDirPaths } from "../../data-dir/data-dir-paths.ts";
import { compareHistories } from "../../data-dir/history/compare-histories.ts";
import { summarizeWal } from "../../data-dir/judge/wal-summary.ts";
import { openSnapshot } from "../../data-dir/snapshot/open-snapshot.ts";
import { StorageError } from "../../data-dir/storage-error.ts";
import { readEngineFile } from "../../data-dir/stores/engine-file.ts";
import { missingEngineFile } from "../../data-dir/stores/missing-engine-file.ts";
import { loadStoredEngine } from "../../data-dir/stores/stored-engine.ts";
import { filesOfStore } from "../../data-dir/stores/unnamed-stores.ts";
import { isCorruption } from "../../state-machine/store/is-corruption.ts";
import { findBeginning } from "../repair/find-beginning.ts";
import { isSameHistory } from "../repair/placement.ts";
import { readUnproven, refuteStore, type Witnesses } from "../repair/refute-store.ts";
import type { SourceContext } from "../repair/sources/source.ts";
import { viewOf } from "./content.ts";
import type { Salvage, SalvageOptions } from "./salvage.ts";
import { recordsIn, type Survey, surveyStore } from "./survey.ts";

/** Takes what must be called when the salvage is over. */
type OnHeld = (release: () => Promise<void>) => void;

/** @throws StorageError if a source can't be used */
export async function openStores(
  options: SalvageOptions,
  member: SourceContext & Pick<Salvage, "wal">,
  onHeld: OnHeld,
): Promise<Pick<Salvage, "own" | "ownDamage" | "stores" | "recorded">> {
  const { fs, sources } = options;
  const { engine, dataDir, wal } = member;
  const directory = dataDir.engineDirectory;
  let ownDamage: Error | undefined;
  const own = await surveyFiles(options, { engine, directory }, directory).catch((error) => {
    const isLost = error instanceof StorageError && error.code === "NOT_FOUND";
    if (!isLost && !isCorruption(error)) throw error;
    ownDamage = error;
    return undefined;
  });
  if (own !== undefined) isOfHistory(own, { wal, recorded: undefined }, FOREIGN_STORE);
  const recorded = wal
    ? (wal.savedHistory ?? own?.history)
    : (own?.history ?? (await summarizeWal(member, { applied: 0 })).savedHistory);
  const stores = own === undefined ? [] : [own];
  const realPath = async (path: string) => ((await fs.stat(path)) && fs.realPath?.(path)) ?? path;
  const seen = new Set([await realPath(dataDir.path)]);
  for (const path of sources) {
    // A list of all members' directories may include this one, which is already locked. It is
    // skipped.
    if (seen.size === seen.add(await realPath(path)).size) continue;
    const isDirectory = (await fs.stat(path))?.isDirectory;
    const source = await (isDirectory ? openMember : surveySnapshot)(options, path, onHeld);
    stores.push(await admitSource(member, source, { wal, recorded }));
  }
  return { own, ownDamage, stores, recorded };
}

/**
 * Returns the source as it is to be used: as it is, as the history's first store, or as unproven.
 * @throws StorageError "OTHER_HISTORY"
 */
async function admitSource(
  context: SourceContext,
  source: Survey,
  witnesses: Witnesses,
): Promise<Survey> {
  const { name, position } = source;
  const known = witnesses.wal?.history ?? witnesses.recorded;
  const isProven = () => isOfHistory(source, witnesses, LEAVE_OUT);
  if (isSameHistory(source.history, known) && isProven()) return source;
  const buckets = new Map([...source.buckets].map(([bucket, { records }]) => [bucket, records]));
  const store = await readUnproven(viewOf({ buckets, revisions: source.revisions }));
  const { view } = (await findBeginning(context, store, known?.origin)) ?? {};
  if (view !== undefined) return surveyStore(name, (bucket) => recordsIn(view.scan(bucket)));
  // This throws for a source whose record shows another history.
  isProven();
  const refutation = await refuteStore(context, { ...store, position }, witnesses);
  if (refutation !== undefined) throw ofOtherHistory(name, `${refutation}. ${LEAVE_OUT}`);
  return { ...source, isUnproven: true };
}

const LEAVE_OUT = "Leave it out";
const FOREIGN_STORE =
  "Put back the store and the WAL that belong together, or move one of them away";

export function unreadableStore(cause: Error): StorageError {
  const what = `nothing of the store can be read (${withoutRemedy(cause)})`;
  const remedy =
    "Give --from a snapshot or another member's stopped directory, or restore a backup. Without " +
    "any of them the data are lost: to begin empty, move the data directory and the WAL away";
  return new StorageError("NOT_FOUND", `${what}. ${remedy}`, { cause });
}

/**
 * Loads a data directory's engine. A built-in one gets the settings that the directory records.
 * @throws StorageError "NOT_FOUND" | "WRONG_ENGINE"
 */
export async function engineIn({ fs, loadEngine }: SalvageOptions, dataDir: string) {
  const paths = dataDirPaths(dataDir);
  const stored = (await engineOf(fs, dataDir)) && (await readEngineFile(fs, paths));
  if (!stored) {
    // Every member that has started has this directory, also if its WAL is elsewhere.
    if (await fs.stat(paths.snapDirectory)) throw await missingEngineFile(fs, paths);
    throw new StorageError("NOT_FOUND", `${dataDir} holds no data of a member`, { path: dataDir });
  }
  const named = isEngineName(stored.engine) ? undefined : await loadEngine(stored.engine);
  const engine = await loadStoredEngine(stored, { named, howToName: "--backend PATH_OR_PACKAGE" });
  return { engine, directory: join(paths.memberDirectory, stored.directory) };
}

/**
 * Surveys a store from its files. They are open only while they are read, so that the engine can
 * open the store in between.
 * @throws StorageError "NOT_FOUND" or BackendError "CORRUPT" if nothing of it can be read
 */
async function surveyFiles(
  { fs, warn, onProgress }: SalvageOptions,
  { engine, directory }: { readonly engine: Engine; readonly directory: string },
  name: string,
): Promise<Survey> {
  const empty = new StorageError("NOT_FOUND", `there is no store in ${directory}`);
  const files = await filesOfStore(fs, directory);
  // A built-in engine would create a store in an empty directory. An engine module is still tried,
  // because it may keep its data elsewhere.
  if (isEngineName(engine.name) && files.length === 0) throw empty;
  const stats = await Promise.all(files.map((file) => fs.stat(join(directory, file))));
  const totalBytes = stats.reduce((sum, stat) => sum + (stat?.sizeBytes ?? 0), 0);
  async function* revisions() {
    const remains = await openRemains(engine, { directory, warn });
    let [count, doneBytes] = [0, 0];
    try {
      for await (const remnant of remains.read("key")) {
        if (remnant.kind === "record") doneBytes += remnant.value.length;
        // The total is raised if needed, since an engine may compress its records.
        if (++count % PROGRESS_RECORDS === 0)
          onProgress?.(doneBytes, Math.max(doneBytes, totalBytes));
        yield remnant;
      }
    } finally {
      await remains.close();
    }
  }
  const remains = await openRemains(engine, { directory, warn });
  const small = await surveyStore(name, remains.read).finally(() => remains.close());
  const survey = { ...small, revisions };
  if (survey.position !== undefined) return survey;
  for await (const { kind } of revisions()) if (kind === "record") return survey;
  throw empty;
}

const PROGRESS_RECORDS = 1_024;

async function openMember(options: SalvageOptions, path: string, onHeld: OnHeld): Promise<Survey> {
  const { lock = lockDirectory } = options;
  // The directory is checked before it is locked, since locking would create it, and again
  // afterwards.
  await engineIn(options, path);
  const held = await lock(dataDirPaths(path).memberDirectory);
  onHeld(() => held.release());
  return surveyFiles(options, await engineIn(options, path), path).catch((cause: unknown) => {
    if (!isCorruption(cause)) throw cause;
    const what = `nothing of the store in ${path} can be read (${withoutRemedy(cause)})`;
    throw new StorageError("CORRUPT", `${what}. Leave it out`, { path, cause });
  });
}

async function surveySnapshot(
  { fs }: SalvageOptions,
  path: string,
  onHeld: OnHeld,
): Promise<Survey> {
  const file = await openSnapshot(fs, path);
  onHeld(() => file.close());
  await verifySnapshotFile(file, { skipHashCheck: false });
  const bolt = await readBoltFile(file);
  return surveyStore(path, (bucket) => recordsIn(bolt.scan(bucket)));
}

/**
 * Whether a store is known to share the member's history. That is the WAL's history or, without a
 * WAL, the recorded one.
 * @throws StorageError "OTHER_HISTORY" if the histories are known to differ
 */
function isOfHistory(
  { name, history, position }: Survey,
  { wal, recorded }: Witnesses,
  remedy: string,
): boolean {
  const known = wal?.history ?? recorded;
  if (history === undefined || known === undefined) return false;
  const found = compareHistories({ name: "it", history }, { name: "the member", history: known });
  if (found.kind === "other") throw ofOtherHistory(name, `${found.difference}. ${remedy}`);
  // The snapshot of a stopped member may have entries that were never committed.
  const { index, term } = position!;
  return found.kind === "same" && (history.index >= index || wal?.termAt(index) === term);
}

function ofOtherHistory(name: string, why: string): StorageError {
  const what = `${name} is of another history, as from before a restore or a salvage`;
  return new StorageError("OTHER_HISTORY", `${what}: ${why}`);
}
