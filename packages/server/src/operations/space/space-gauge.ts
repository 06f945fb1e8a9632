import type { OpenedStore } from "../../state-machine/store/open-store.ts";
import { spaceLimits } from "./limits.ts";

type KeySizesVisitor = Parameters<OpenedStore["store"]["visitKeySizes"]>[1];

export interface SpaceReading {
  /** The quota, or what the disk can hold if that is less. It may be infinity. */
  readonly quotaBytes: number;
  /** What counts against the quota. */
  readonly sizeBytes: number;
  /** An estimate of what a defragmentation would free. */
  readonly unusedBytes: number;
  /** What the tombstones take that the last compaction had to keep; see `measureTombstones`. */
  readonly tombstoneBytes: number;
  /** What the tombstones of all live keys would take; see `measureKeys`. */
  readonly deletionBytes: number;
  /** Whether the files hold no deleted records. */
  readonly isClean: boolean;
  /** How many bytes of records fit into the quota; a rough figure while the store is far from it. */
  readonly capacityBytes: number;
  /** The bytes of records that compactions have deleted since the store was opened. */
  readonly compactedBytes: number;
}

/**
 * Estimates how full the store is, on any engine. Many engines can't tell how much of their files
 * is in use, and the others count a half-empty page as used. So the gauge notes how many bytes the
 * engine takes for each byte of the records while nothing is deleted. After a compaction, whatever
 * exceeds that factor is unused. If the data change so that the factor is too low, the result is
 * one needless defragmentation, after which it is measured again.
 */
export class SpaceGauge {
  readonly #opened: Pick<OpenedStore, "store" | "buffered">;
  readonly #quotaBytes: () => number;
  /** The store that the other fields describe. A leader's snapshot replaces it. */
  #store: OpenedStore["store"] | undefined;
  #factor = 0;
  /** `compactedBytes` when the files last held no deleted records; undefined if that is unknown. */
  #cleanAtBytes: number | undefined;
  /** What may have been unused when the factor was measured, so that the factor hides it. */
  #hiddenBytes = 0;
  /** The records' bytes of the tombstones that the compaction at `revision` has kept. */
  #tombstones = { revision: -1, bytes: 0 };
  /** The average tombstone of a live key, and at how many bytes ever written it is outdated. */
  #keys = { tombstoneBytes: 0, dueAtBytes: 0 };

  constructor(opened: Pick<OpenedStore, "store" | "buffered">, quotaBytes: () => number) {
    this.#opened = opened;
    this.#quotaBytes = quotaBytes;
  }

  read(): SpaceReading {
    const { store, buffered } = this.#opened;
    if (store !== this.#store) {
      this.#store = store;
      this.#factor = spaceLimits.overheadFactorMax;
      this.#cleanAtBytes = store.compactRevision < 0 ? 0 : undefined;
      this.#hiddenBytes = 0;
      this.#tombstones = { revision: -1, bytes: 0 };
      this.#keys.dueAtBytes = 0;
    }
    if (store.compactRevision !== this.#tombstones.revision && !store.isCompacting)
      this.#tombstones.bytes = 0;
    const quotaBytes = this.#quotaBytes();
    const { sizeBytes, sizeInUseBytes } = buffered.stat();
    const compactedBytes = buffered.sizes.removed().bytes;
    const isClean = compactedBytes === this.#cleanAtBytes;
    const { heldBytes } = buffered.sizes;
    const factor = sizeInUseBytes / Math.max(1, heldBytes - buffered.bufferedBytes);
    this.#factor = Math.min(factor, isClean ? spaceLimits.overheadFactorMax : this.#factor);
    const usedBytes = Math.min(sizeInUseBytes, isClean ? Infinity : this.#factor * heldBytes);
    const assumedBytes =
      this.#cleanAtBytes === undefined ? spaceLimits.unknownShare * sizeBytes : this.#hiddenBytes;
    const isMeasurable = sizeBytes >= spaceLimits.measurableShare * quotaBytes;
    const factorMax = isMeasurable ? Infinity : spaceLimits.unmeasuredFactorMax;
    const inEngine = (bytes: number) => usedBytes * Math.min(1, bytes / Math.max(1, heldBytes));
    return {
      quotaBytes,
      sizeBytes,
      unusedBytes: Math.max(sizeBytes - usedBytes, assumedBytes),
      tombstoneBytes: inEngine(this.#tombstones.bytes),
      deletionBytes: inEngine(this.#keys.tombstoneBytes * store.stat().keys),
      isClean,
      capacityBytes: quotaBytes / Math.min(this.#factor, factorMax),
      compactedBytes,
    };
  }

  /**
   * As in etcd, a compaction keeps the tombstones of its own revision. Only a later revision lets
   * them go, so a store that they fill must accept a write. They are measured once after each
   * compaction at the current revision.
   */
  async measureTombstones(signal: AbortSignal): Promise<void> {
    const { store } = this.#opened;
    const revision = store.currentRevision;
    if (store.compactRevision !== revision || store.isCompacting) return;
    if (this.#tombstones.revision === revision) return;
    const tombstones = { revision, bytes: 0 };
    this.#tombstones = tombstones;
    await this.#scan(signal, (_key, _sizes, retainedBytes) => (tombstones.bytes += retainedBytes));
  }

  /** Measures the live keys' lengths, unless little was written since the last time. */
  async measureKeys(signal: AbortSignal): Promise<void> {
    const { sizes } = this.#opened.buffered;
    const writtenBytes = sizes.heldBytes + sizes.removed().bytes;
    if (writtenBytes <= this.#keys.dueAtBytes) return;
    const dueAtBytes = writtenBytes + spaceLimits.keyScanGrowth * sizes.heldBytes;
    this.#keys.dueAtBytes = Infinity;
    let [keys, bytes] = [0, 0];
    await this.#scan(signal, (key, { liveBytes }) => {
      if (liveBytes === 0) return;
      keys++;
      bytes += key.length + spaceLimits.tombstoneOverheadBytes;
    });
    this.#keys = { tombstoneBytes: bytes / Math.max(1, keys), dueAtBytes };
  }

  async #scan(signal: AbortSignal, visitor: KeySizesVisitor): Promise<void> {
    const opened = this.#opened;
    const { store } = opened;
    const reader = {
      sharesTurns: true,
      get cancelled() {
        return signal.aborted || opened.store !== store;
      },
    };
    await store.visitKeySizes([{ start: "", end: undefined }], visitor, reader);
  }

  /** Runs a defragmentation, and then measures the engine's overhead anew. */
  async measureAfter(defragment: () => Promise<void>): Promise<void> {
    const { store, buffered } = this.#opened;
    await store.compactionsDone();
    const beforeBytes = buffered.sizes.removed().bytes;
    await defragment();
    if (store !== this.#opened.store) return;
    this.#cleanAtBytes = beforeBytes;
    // The files may still hold what was compacted meanwhile.
    this.#hiddenBytes = this.#factor * (buffered.sizes.removed().bytes - beforeBytes);
    this.#factor = spaceLimits.overheadFactorMax;
  }
}
