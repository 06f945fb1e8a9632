import { type Backend, batchBytes, type FastEngine } from "@kvorum/backends";
import { scanWithoutDigest } from "@kvorum/backends/digest";
import { byteSourceOf, type RecordBlock, recordStream } from "@kvorum/backends/recordstream";
import type { LogIndex } from "@kvorum/base";
import { DiskReserve } from "../../data-dir/snapshot/disk-reserve.ts";
import type { StagedStore } from "../../data-dir/stores/staged-store.ts";
import type { BuildContext } from "../../state-machine/store/install-snapshot.ts";
import { openerOfRecords } from "../../state-machine/store/received-stores.ts";
import { totalOf } from "./content-hashes.ts";
import { type Conversion, verifyCopy } from "./conversion.ts";
import { refuseAboveQuota } from "./estimate.ts";
import { explainFullDisk, type PlannedCopy, recheckSpace } from "./plan.ts";

/** The store that a conversion builds. */
export interface ConversionTarget extends BuildContext {
  readonly staged: StagedStore;
  /** The source's applied index. */
  readonly index: LogIndex;
}

/**
 * Builds the new store by the path of a follower's snapshot, and verifies it.
 * @returns its size. It is durable and closed; after a failure it is removed
 */
export async function copyToEngine(
  conversion: Conversion,
  target: ConversionTarget,
  planned: PlannedCopy,
): Promise<number> {
  const sizeBytes = await buildVerified(conversion, target, planned);
  await target.fs.syncDirectory(conversion.memberDirectory);
  return sizeBytes;
}

async function buildVerified(
  conversion: Conversion,
  target: ConversionTarget,
  planned: PlannedCopy,
): Promise<number> {
  const { plan, hashes } = planned;
  const { options, source, progress } = conversion;
  const { engine, warn, staged, index } = target;
  const totalBytes = totalOf(hashes, "bytes");
  const open = async (directory: string): Promise<Backend> => {
    progress.begin("copying", totalBytes);
    await copyRecords(conversion, target, directory);
    progress.begin("verifying", totalBytes);
    // Opened anew, so that the comparison sees what a start would find.
    return engine.open({ directory, warn });
  };
  const explain = (error: unknown): never => {
    throw explainFullDisk(error, plan);
  };
  const backend = await staged.build({ index, open }).catch(explain);
  const verifiedSize = async (): Promise<number> => {
    const view = await backend.view();
    // The comparison with the source is stricter than the digest's, and blames the right store.
    const copy = { scan: scanWithoutDigest(view), close: () => view.close() };
    await verifyCopy(conversion, copy, hashes);
    return backend.stat().sizeBytes;
  };
  try {
    const afterBytes = await verifiedSize()
      .finally(() => backend.close())
      .catch(explain);
    const beforeBytes = source.stat().sizeBytes;
    refuseAboveQuota({ beforeBytes, afterBytes, margin: 1, quotaBytes: options.quotaBytes });
    await recheckSpace(conversion, planned);
    return afterBytes;
  } catch (error) {
    await staged.abandon();
    throw error;
  }
}

async function copyRecords(
  { options, source, memberDirectory, progress }: Conversion,
  target: ConversionTarget,
  directory: string,
): Promise<void> {
  const { takesCompressed }: FastEngine = target.engine;
  const reserve = new DiskReserve(options.fs, memberDirectory);
  const view = await source.view();
  const stream = recordStream(view, takesCompressed ? "none+sealed" : "none");
  const guarded = reserve.guardSource(byteSourceOf(stream.chunks, "the copy"), () =>
    options.signal?.throwIfAborted(),
  );
  const onBlock = (block: RecordBlock) => progress.advance(batchBytes(block));
  try {
    await (await openerOfRecords(guarded, target, onBlock)(directory)).close();
  } finally {
    await stream.chunks.return().finally(() => view.close());
  }
}
