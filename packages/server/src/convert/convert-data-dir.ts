// Converts a stopped member's store to another engine, or rewrites it with the same one.
//
//   recover -> read: digest, sample -> estimate -> copy -> verify -> switch -> remove the old store
//
// The switch is one atomic write of engine.json. Until then the old store is the member's, and after
// it the new one; a start removes whichever is left over. The WAL is not touched, so ids, term, vote
// and entries stay as they are.
import { basename } from "node:path";
import type { Backend, BackendStat, Engine, FastEngine, FastView } from "@kvorum/backends";
import {
  type ByteSource,
  localSource,
  type RecordBlock,
  recordStream,
} from "@kvorum/backends/recordstream";
import { messageOf } from "@kvorum/base";
import { checkedView, checkpointedSizes, INDEX_ENDING } from "@kvorum/mvcc";
import { buildStore, type InstallContext, installContext } from "../state/install-snapshot.js";
import { openerOfRecords } from "../state/received-stores.js";
import { removeStore } from "../state/remove-store.js";
import { checkpointPath } from "../storage/data-dir-paths.js";
import { storedEngineOf } from "../storage/engine-file.js";
import { receivedName } from "../storage/received-marks.js";
import { DiskReserve } from "../storage/snapshot/disk-reserve.js";
import { StorageError } from "../storage/storage-error.js";
import { type BatchListener, differenceOf, digestOf, type StoreDigest, totalOf } from "./digest.js";
import { measureSample, refuseAboveQuota, tooLittleDisk } from "./estimate.js";
import { DISK_EXTRA_BYTES, DISK_FACTOR, ESTIMATE_MARGIN } from "./limits.js";
import { type OpenSourceOptions, openSource, type SourceStore } from "./open-source.js";
import { ConversionProgress, type ProgressOptions } from "./progress.js";
import { RecordSample } from "./sample.js";

export interface ConvertOptions extends Omit<OpenSourceOptions, "engine">, ProgressOptions {
  /** The directory's engine. */
  readonly from: Engine;
  readonly to: Engine;
  /** The member's quota; undefined if it has none. */
  readonly quotaBytes: number | undefined;
}

export interface ConversionPlan {
  readonly records: number;
  /** The old store's size. */
  readonly beforeBytes: number;
  /** The new store's size. */
  readonly estimatedBytes: number;
  /** Free space that the conversion needs. */
  readonly neededBytes: number;
  /** Undefined if the file system does not tell. */
  readonly freeBytes: number | undefined;
}

export interface ConversionReport extends ConversionPlan {
  /** The new store's real size; undefined after a dry run. */
  readonly afterBytes: number | undefined;
}

/** What the steps of one conversion share. */
interface Conversion {
  readonly options: ConvertOptions;
  readonly source: SourceStore;
  /** The data directory, with the new engine. */
  readonly target: InstallContext;
  /** Of the new store's directory. */
  readonly name: string;
  readonly progress: ConversionProgress;
}

/**
 * Locks the directory, converts its store, and unlocks it. If it throws, the directory still holds
 * the member's data.
 * @throws StorageError "INVALID" | "NO_SPACE" | "CORRUPT" with the remedy; as `openSource`;
 *   BackendError or MvccError if the source is corrupt; the reason of `signal`
 */
export async function convertDataDir(options: ConvertOptions): Promise<ConversionReport> {
  const { from, to } = options;
  const volatile = [from, to].find(({ capabilities }) => !capabilities.persistent);
  if (volatile !== undefined) throw keepsNothing(volatile, options);
  const progress = new ConversionProgress(options);
  try {
    const source = await openSource({ ...options, engine: from });
    try {
      const target = installContext({ ...options, engine: to }, source.dataDir);
      return await convert({ options, source, target, name: newStoreName(source), progress });
    } finally {
      await source.backend.close().finally(() => source.release());
    }
  } finally {
    progress.stop();
  }
}

async function convert(conversion: Conversion): Promise<ConversionReport> {
  const { options, source, name } = conversion;
  const { plan, digest } = await prepare(conversion);
  if (options.isDryRun) return { ...plan, afterBytes: undefined };
  const afterBytes = await buildVerified(conversion, digest).catch((error: unknown) => {
    throw explainFullDisk(error, source, plan);
  });
  await options.fs.syncDirectory(source.dataDir.memberDirectory);
  await source.dataDir.useEngineDirectory(name, storedEngineOf(options.to));
  await removeOldStore(conversion);
  return { ...plan, afterBytes };
}

/** Reads the whole source and refuses a conversion that can't succeed, before anything is copied. */
async function prepare(
  conversion: Conversion,
): Promise<{ readonly plan: ConversionPlan; readonly digest: StoreDigest }> {
  const { options, source, target, name } = conversion;
  const { fs, quotaBytes } = options;
  const { memberDirectory, engineDirectory } = source.dataDir;
  const sample = new RecordSample();
  const digest = await readSource(conversion, sample);
  const recordBytes = totalOf(digest, "bytes");
  const freeBytes = await fs.freeBytes?.(memberDirectory);
  const checkpoint = await fs.stat(checkpointPath(engineDirectory) + INDEX_ENDING);
  const neededFor = (storeBytes: number): number =>
    Math.ceil(DISK_FACTOR * (storeBytes + (checkpoint?.sizeBytes ?? 0))) + DISK_EXTRA_BYTES;
  const sampleBytes = await measureSample(target, { sample, name }).catch((error: unknown) => {
    throw explainFullDisk(error, source, { neededBytes: neededFor(recordBytes), freeBytes });
  });
  const isWhole = sample.bytes === recordBytes;
  const estimatedBytes = isWhole
    ? sampleBytes
    : Math.ceil((sampleBytes * recordBytes) / sample.bytes);
  const plan: ConversionPlan = {
    records: totalOf(digest, "records"),
    beforeBytes: source.backend.stat().sizeBytes,
    estimatedBytes,
    neededBytes: neededFor(estimatedBytes),
    freeBytes,
  };
  const margin = isWhole ? 1 : ESTIMATE_MARGIN;
  refuseAboveQuota({ ...plan, afterBytes: estimatedBytes, margin, quotaBytes });
  if (freeBytes !== undefined && freeBytes < plan.neededBytes) {
    throw tooLittleDisk(memberDirectory, plan);
  }
  return { plan, digest };
}

/**
 * Lost records leave no wrong checksum, and the copy would hide their loss for good. So a store with
 * an index checkpoint is also compared with the number of records that the checkpoint knows of.
 */
async function readSource(conversion: Conversion, sample: RecordSample): Promise<StoreDigest> {
  const { options, source, progress } = conversion;
  const { fs, signal } = options;
  const { backend, dataDir } = source;
  const checkpoints = { fs, path: checkpointPath(dataDir.engineDirectory) };
  const sizes = await checkpointedSizes(backend, { checkpoints, signal });
  progress.begin("reading", sizes?.heldBytes ?? backend.stat().sizeInUseBytes);
  const view = await (sizes ? checkedView(sizes, () => backend.view()) : backend.view());
  return digestAndClose(conversion, view, (bucket, records) => sample.add(bucket, records));
}

/**
 * Builds the new store by the path of a follower's snapshot, and verifies it.
 * @returns its size. It is durable and closed; after a failure it is removed
 */
async function buildVerified(conversion: Conversion, digest: StoreDigest): Promise<number> {
  const { options, source, target, name, progress } = conversion;
  const { engine, warn } = target;
  const totalBytes = totalOf(digest, "bytes");
  const open = async (directory: string): Promise<Backend> => {
    progress.begin("copying", totalBytes);
    await copyRecords(conversion, directory);
    progress.begin("verifying", totalBytes);
    // Opened anew, so that the comparison sees what a start would find.
    return engine.open({ directory, warn });
  };
  const { backend, directory } = await buildStore(target, name, { ...source.position, open });
  try {
    const { sizeBytes: afterBytes } = await verify(conversion, backend, digest).finally(() =>
      backend.close(),
    );
    const beforeBytes = source.backend.stat().sizeBytes;
    refuseAboveQuota({ beforeBytes, afterBytes, margin: 1, quotaBytes: options.quotaBytes });
    return afterBytes;
  } catch (error) {
    await removeStore({ fs: options.fs, directory, skipsPauses: () => true });
    throw error;
  }
}

async function copyRecords(conversion: Conversion, directory: string): Promise<void> {
  const { options, source, target, progress } = conversion;
  const { takesCompressed }: FastEngine = target.engine;
  const reserve = new DiskReserve(options.fs, source.dataDir.memberDirectory);
  const view = await source.backend.view();
  const stream = recordStream(view, takesCompressed ? "none+sealed" : "none");
  const local = localSource(stream);
  const guarded: ByteSource = {
    ...local,
    async read(count) {
      options.signal?.throwIfAborted();
      await reserve.admit(count);
      return local.read(count);
    },
  };
  const onBlock = (block: RecordBlock) => progress.advance(bytesOf(block));
  try {
    await (await openerOfRecords(guarded, target, onBlock)(directory)).close();
  } finally {
    await stream.chunks.return().finally(() => view.close());
  }
}

/** @throws StorageError "CORRUPT" unless the counts and hashes of all buckets equal the source's */
async function verify(
  conversion: Conversion,
  backend: Backend,
  source: StoreDigest,
): Promise<BackendStat> {
  const copy = await digestAndClose(conversion, await backend.view());
  const difference = differenceOf({ source, copy });
  if (difference === undefined) return backend.stat();
  throw new StorageError(
    "CORRUPT",
    `the new store differs from the old one: ${difference}. Check the disk; if the engine is a ` +
      "module, run the conformance kit on it (docs/engines.md)",
  );
}

async function digestAndClose(
  { options, progress }: Conversion,
  view: FastView,
  onBatch?: BatchListener,
): Promise<StoreDigest> {
  try {
    return await digestOf(view, (bucket, records, bytes) => {
      options.signal?.throwIfAborted();
      onBatch?.(bucket, records, bytes);
      progress.advance(bytes);
    });
  } finally {
    await view.close();
  }
}

/** The conversion is complete by now, so a failure here is only logged. */
async function removeOldStore({ options, source }: Conversion): Promise<void> {
  const { engineDirectory: directory } = source.dataDir;
  try {
    await source.backend.close();
    await removeStore({ fs: options.fs, directory, skipsPauses: () => true });
  } catch (error) {
    const message = "failed to remove the old store; the next start tries again";
    options.logger.warn(message, { path: directory, error: messageOf(error) });
  }
}

/** Named like a received snapshot, so that any release removes it if the conversion is cut off. */
function newStoreName({ position, dataDir }: SourceStore): string {
  const name = receivedName(position.index, 0xc0);
  return name === basename(dataDir.engineDirectory) ? receivedName(position.index, 0xc1) : name;
}

function bytesOf({ keys, values }: RecordBlock): number {
  return keys.reduce((sum, key, i) => sum + key.length + values[i]!.length, 0);
}

function explainFullDisk(
  error: unknown,
  { dataDir }: SourceStore,
  space: Pick<ConversionPlan, "neededBytes" | "freeBytes">,
): unknown {
  const { code = "" } = error as { readonly code?: string };
  const isFull = ["NO_SPACE", "ENOSPC", "EDQUOT"].includes(code);
  return isFull ? tooLittleDisk(dataDir.memberDirectory, space, error) : error;
}

function keepsNothing(engine: Engine, { from }: ConvertOptions): StorageError {
  const remedy =
    engine === from
      ? "Save a snapshot of the running member with kvorumctl snapshot save, and restore it"
      : "Give it a new --data-dir";
  return new StorageError("INVALID", `"${engine.name}" keeps no store on the disk. ${remedy}`);
}
