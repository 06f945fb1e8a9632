import { isMainThread } from "node:worker_threads";
import { createPrng } from "../../packages/base/src/index.ts";
import { defaultLimits as transportLimits } from "../../packages/grpc/src/limits.ts";
import { leaseLimits } from "../../packages/mvcc/src/lease/limits.ts";
import { limits as storeLimits } from "../../packages/mvcc/src/limits.ts";
import { limits as checkpointLimits } from "../../packages/mvcc/src/recovery/checkpoint/limits.ts";
import { watchLimits } from "../../packages/mvcc/src/watch/limits.ts";
import { raftLimits } from "../../packages/raft/src/limits.ts";
import { serverLimits } from "../../packages/server/src/shared/limits.ts";

/**
 * For `node --import small-limits.mjs?seed=7 main.js`: lowers the bounds at which a member changes its
 * way, so that a store of a megabyte goes the ways of one of many gigabytes. None of them may
 * change a response. The seed says which are lowered, and how far: to the figure here, or a few
 * times that.
 */
const SMALLEST = new Map([
  [
    storeLimits,
    {
      commitBytesMax: 2_000,
      commitTrickleBytes: 500,
      commitSliceOps: 3,
      commitPartOps: 2,
      bufferedBytesPressure: 20_000,
      spareSlabsMax: 1,
      recentGenerationsMax: 1,
      rangeChunkUnits: 100,
      writeStepUnits: 20,
      writeSliceSteps: 1,
      rangeStallRecords: 1,
      engineBatchRecords: 2,
      readAheadRecords: 2,
      responseReadBytes: 100,
      batchBytes: 100,
      spareBlockBytesMax: 4_096,
      remainingCountsMax: 1,
      revocablePinMs: 1,
      sortRunRecords: 2,
      sortRunBytes: 500,
      eventReadBytesMax: 2_000,
      eventAheadReads: 1,
      eventScansMax: 1,
      wholeRevisionEventsMax: 1,
      unpackedEventsMin: 1,
      packedDeletionsMax: 4,
      indexedEventsMax: 1,
      indexedBytesMax: 100,
      indexSearchKeys: 2,
      indexedKeysMax: 50,
      indexCompactionUnits: 2,
      compactionSortStep: 2,
      compactionSliceSteps: 1,
      compactionStepRecords: 2,
      compactionPatienceMin: 10,
      scanViewBatches: 1,
      hashChunkRecords: 3,
      restoreBlockRecords: 4,
    },
  ],
  [
    checkpointLimits,
    {
      sinceBytesMin: 10_000,
      stopSinceBytesMin: 100,
      checkIntervalMs: 5,
      notesBytesMin: 100,
      deltaSinceBytesMin: 1_000,
      deltaRecordBytesMin: 1,
      settledFramesMax: 1,
      settledSmallRecordsMax: 5,
      sliceKeys: 10,
      sliceSizeBlocks: 1,
      viewBatches: 1,
      frameBytes: 100,
      syncBytes: 1_000,
      readBytes: 100,
    },
  ],
  [
    watchLimits,
    {
      watchersPerRoundMax: 1,
      revisionsPerBatchMax: 1,
      scannedRevisionsMin: 2,
      slicesMax: 1,
      catchUpResponseBytesMax: 100,
      deliveriesMax: 1,
      deliveryBytesMax: 100,
      keysAheadMax: 1,
      burstDeliveriesMax: 2,
      uncopiedDeliveriesMax: 1,
      joinedRevisionsBytesMax: 200,
      fetchedEventsMax: 1,
      pacedWatchersMax: 1,
      recentRevisionsMax: 1,
      recentBytesMax: 500,
      keptPreviousBytesMax: 10,
      joinedEventBytesMax: 10,
      pieceEventsMax: 1,
      pieceBytes: 100,
      copiedBodyBytesMax: 50,
      turnBytesMax: 500,
      scannedEventsMax: 1,
    },
  ],
  [leaseLimits, { expiredPerPassMax: 1, deadEntriesMin: 1 }],
  [raftLimits, { deadSlotsMin: 1 }],
  [
    serverLimits,
    {
      applyEntriesPerTurnMax: 1,
      proposalsInFlightMax: 1,
      applyingBytesMax: 1_000,
      raftMessageBytesMax: 1_000,
      raftInflightMessagesMax: 2,
      raftInflightBytesMax: 5_000,
      logMemoryBytesMax: 1_000,
      logTailBytesMax: 100,
      walChunksMax: 1,
      logTrimEntries: 1,
      raftCommittedBytesMax: 1_000,
      proposalSlabBytes: 8_192,
      purgeMs: 100,
      earlyAppendsMax: 1,
      earlyAppendTicks: 1,
      logMemoryEntriesMax: 2,
    },
  ],
  [
    transportLimits,
    {
      copyResponseBytesMax: 100,
      outputHighBytes: 1_000,
      turnBytesMax: 1_000,
      streamHighBytes: 100,
      feedHighBytes: 100,
      lightChunkBytes: 10,
      readTurnBytesMin: 10,
      sharedQueueBytes: 500,
      allowanceBytesMin: 50,
      ownQueueBytes: 100,
      uploadsBytesMax: 1,
    },
  ],
]);

/** Without these there is no checkpoint, whatever the others are. */
const ALWAYS = new Set(["sinceBytesMin", "checkIntervalMs"]);
const KEPT_ONE_IN = 4;
const FACTORS = [1, 1, 2, 3, 7, 20];

// The threads of a user's engine get this preload too, and have none of these bounds.
if (isMainThread) {
  const prng = createPrng(Number(new URL(import.meta.url).searchParams.get("seed")));
  for (const [limits, smallest] of SMALLEST) {
    for (const [name, least] of Object.entries(smallest)) {
      if (!(name in limits)) throw new Error(`there is no limit ${name}`);
      if (prng.below(KEPT_ONE_IN) === 0 && !ALWAYS.has(name)) continue;
      limits[name] = Math.min(limits[name], least * FACTORS[prng.below(FACTORS.length)]);
    }
  }
}
