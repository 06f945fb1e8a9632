import type { Bucket, ScanBatch } from "@kvorum/backends";
import { asBuffer, type LeaseId } from "@kvorum/base";
import { MvccError } from "../../error.ts";
import { KeysByLease } from "../../lease/keys-by-lease.ts";
import { RecordSizes } from "../../record/record-sizes.ts";
import { decodeMetaRevision } from "../../record/revision-key.ts";
import { SCHEDULED_COMPACT_KEY } from "../restore.ts";
import { Restorer } from "../restorer.ts";
import { type CheckpointLocation, FORMAT_VERSION } from "./checkpoint-location.ts";
import { readingBytes } from "./due-work.ts";
import { limits } from "./limits.ts";
import { writeCheckpoint } from "./write-checkpoint.ts";

/**
 * Builds a store's checkpoint from its records as they arrive. Otherwise a member that writes
 * another member's store into its engine would have to read it all again to build the index.
 */
export class ArrivingIndex {
  readonly #sizes = new RecordSizes();
  readonly #restorer = new Restorer(this.#sizes);
  readonly #leases = new Set<LeaseId>();
  /** By key, of bucket "meta". */
  readonly #meta = new Map<string, Uint8Array>();
  #isCorrupt = false;

  /**
   * Records must come in scan order. Their memory is not retained.
   * @throws MvccError "CORRUPT"
   */
  add(bucket: Bucket, batch: ScanBatch): void {
    if (bucket === "key") {
      this.#restorer.add(batch);
    } else if (bucket === "lease") {
      // A key of another length names no lease.
      for (const key of batch.keys)
        if (key.length === 8) this.#leases.add(asBuffer(key).readBigInt64BE(0));
    } else if (bucket === "meta") {
      const { keys, values } = batch;
      keys.forEach((key, i) => void this.#meta.set(textOf(key), Buffer.from(values[i]!)));
    }
  }

  /**
   * Like `add`, but a corrupt record only cancels the checkpoint. The next start then reads all
   * records and reports the corruption.
   */
  offer(bucket: Bucket, batch: ScanBatch): void {
    try {
      if (!this.#isCorrupt) this.add(bucket, batch);
    } catch (error) {
      if (!(error instanceof MvccError)) throw error;
      this.#isCorrupt = true;
    }
  }

  /**
   * Call it once all records have arrived. No start may use the store until they are durable.
   * The index is built by now, so a checkpoint pays for as small a store as at an orderly stop.
   * @returns false if the store gets no checkpoint: it is small, or has state that a start must
   *   find and that the checkpoint files can't represent
   */
  async write(
    location: CheckpointLocation,
    heldBytesMin = limits.stopSinceBytesMin,
  ): Promise<boolean> {
    if (this.#isCorrupt || readingBytes(this.#sizes.totalPut) < heldBytesMin) return false;
    const index = this.#restorer.end();
    // A compaction in progress needs no tombstone log: the index has all it has yet to delete.
    const compactRevision = decodeMetaRevision(this.#meta.get(textOf(SCHEDULED_COMPACT_KEY)));
    const { lastMain, strays } = this.#restorer;
    const { keyOfLostLease } = new KeysByLease(index, (lease) => this.#leases.has(lease));
    if (strays.length > 0 || keyOfLostLease !== undefined) return false;
    const revision = Math.max(lastMain, compactRevision);
    const header = { version: FORMAT_VERSION, revision, compactRevision } as const;
    const slice = async (work: () => void): Promise<boolean> => {
      work();
      return true;
    };
    await writeCheckpoint(location, { index, sizes: this.#sizes, header, slice });
    return true;
  }
}

function textOf(key: Uint8Array): string {
  return asBuffer(key).toString("latin1");
}
