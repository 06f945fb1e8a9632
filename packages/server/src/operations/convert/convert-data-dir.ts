// Converts a stopped member's store to another engine, or rewrites it with the same one.
//
//   recover -> read: hashes, sample -> estimate -> copy -> verify -> commit -> remove the old store
//
// The WAL is not touched, so ids, term, vote and entries stay as they are.

import type { Engine } from "@kvorum/backends";
import { messageOf, withoutRemedy } from "@kvorum/base";
import { INDEX_ENDING, verifiedView } from "@kvorum/mvcc";
import { refuseDiverged } from "../../boot/check-suspect-store.ts";
import { checkpointPath } from "../../data-dir/data-dir-paths.ts";
import { StorageError } from "../../data-dir/storage-error.ts";
import { readCorruptionNote } from "../../data-dir/stores/corruption-note.ts";
import { storedEngineOf } from "../../data-dir/stores/engine-file.ts";
import { removeStore } from "../../data-dir/stores/remove-store.ts";
import { StagedStore } from "../../data-dir/stores/staged-store.ts";
import { installContext } from "../../state-machine/store/install-snapshot.ts";
import { blamesStore } from "../repair/proven-damage.ts";
import type { Conversion } from "./conversion.ts";
import { type ConversionTarget, copyToEngine } from "./copy-to-engine.ts";
import { measureSample } from "./estimate.ts";
import { type OpenSourceOptions, openSource, type SourceStore, viewToRead } from "./open-source.ts";
import { type ConversionReport, planCopy } from "./plan.ts";
import { ConversionProgress, type ProgressOptions } from "./progress.ts";
import { kvorumStartDemands, removalCredit } from "./start-demands.ts";

export interface ConvertOptions extends Omit<OpenSourceOptions, "engine">, ProgressOptions {
  /** The directory's engine. */
  readonly from: Engine;
  readonly to: Engine;
  /** The member's quota; undefined if it has none. */
  readonly quotaBytes: number | undefined;
}

/**
 * Locks the directory, converts its store, and unlocks it. If it throws, the directory still holds
 * the member's data.
 * @throws StorageError "INVALID" | "NO_SPACE" | "CORRUPT" with the remedy; as `openSource`;
 *   BackendError or MvccError if the source is corrupt; the reason of `signal`
 */
export async function convertDataDir(options: ConvertOptions): Promise<ConversionReport> {
  refuseVolatile(options.from, SAVE_A_SNAPSHOT);
  refuseVolatile(options.to, "Give it a new --data-dir");
  return withSource(options, (source, conversion) => convert(options, source, conversion));
}

/** The remedy for a directory of a volatile engine. */
export const SAVE_A_SNAPSHOT =
  "Save a snapshot of the running member with kvorumctl snapshot save, and restore it";

/** @throws StorageError "INVALID" unless the engine is persistent */
export function refuseVolatile({ name, capabilities }: Engine, remedy: string): void {
  if (capabilities.persistent) return;
  throw new StorageError("INVALID", `"${name}" keeps no store on the disk. ${remedy}`);
}

/** Keeps the directory locked, and its store open, while `work` runs. */
export async function withSource<Result>(
  options: Omit<ConvertOptions, "to">,
  work: (source: SourceStore, conversion: Conversion) => Promise<Result>,
): Promise<Result> {
  using progress = new ConversionProgress(options);
  const source = await openSource({ ...options, engine: options.from });
  try {
    // The copy would have the same data, and no note.
    refuseDiverged(source.dataDir, await readCorruptionNote({ ...options, ...source }));
    const { memberDirectory } = source.dataDir;
    const { backend } = source;
    const view = async () => verifiedView(await backend.view());
    const store = { view, stat: () => backend.stat() };
    return await work(source, { options, source: store, memberDirectory, progress });
  } finally {
    await source.backend.close().finally(() => source.release());
  }
}

async function convert(
  options: ConvertOptions,
  source: SourceStore,
  conversion: Conversion,
): Promise<ConversionReport> {
  const { dataDir, position } = source;
  const context = installContext({ ...options, engine: options.to }, dataDir);
  const staged = StagedStore.for(context, "conversion", position.index);
  const target: ConversionTarget = { ...context, staged, index: position.index };
  const checkpoint = await options.fs.stat(checkpointPath(dataDir.engineDirectory) + INDEX_ENDING);
  const member = { fs: options.fs, paths: dataDir, applied: position.index };
  const demands = dataDir.hasWal ? await kvorumStartDemands(member) : [];
  demands.push(await removalCredit(options.fs, dataDir.engineDirectory));
  const planned = await planCopy(conversion, {
    ...(await viewToRead(source, options)),
    checkpointBytes: checkpoint?.sizeBytes ?? 0,
    measure: (sample) => measureSample(target, sample).catch(blameNewStore),
    directory: dataDir.memberDirectory,
    demands,
  });
  if (options.isDryRun) return { ...planned.plan, afterBytes: undefined };
  const afterBytes = await copyToEngine(conversion, target, planned).catch(blameNewStore);
  await staged.commit(storedEngineOf(options.to));
  await removeOldStore(options, source);
  return { ...planned.plan, afterBytes };
}

/** The old store has just been read in full, so these errors must not start its repair. */
function blameNewStore(cause: unknown): never {
  if (!blamesStore(cause)) throw cause;
  const message = `the copy is corrupt: ${withoutRemedy(cause)}`;
  throw new StorageError("CORRUPT", message, { cause });
}

/** The conversion is complete by now, so a failure here is only logged. */
async function removeOldStore(options: ConvertOptions, source: SourceStore): Promise<void> {
  const { engineDirectory: directory } = source.dataDir;
  try {
    await source.backend.close();
    await removeStore({ fs: options.fs, directory, skipsPauses: () => true });
  } catch (error) {
    const message = "failed to remove the old store; the next start tries again";
    options.logger.warn(message, { path: directory, error: messageOf(error) });
  }
}
