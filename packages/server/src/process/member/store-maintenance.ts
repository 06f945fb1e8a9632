import { join } from "node:path";
import { apiError, etcdserverpb } from "@kvorum/api";
import type { DefragmentProgress } from "@kvorum/backends";
import type { BoltStream } from "@kvorum/backends/boltfile";
import { progressLines } from "@kvorum/base";
import { checkedView } from "@kvorum/mvcc";
import type { SnapshotStream } from "../../api/rpc/snapshot.ts";
import type { MemberOptions } from "../../boot/member-options.ts";
import { endWith } from "../../data-dir/snapshot/end-with.ts";
import { paceSnapshot, watchRequests } from "../../data-dir/snapshot/pace-snapshot.ts";
import { RecordBound } from "../../data-dir/snapshot/record-bound.ts";
import { saveSnapshot } from "../../data-dir/snapshot/save-snapshot.ts";
import { readStorageVersion, writeStorageVersion } from "../../data-dir/stores/position.ts";
import type { OpenedStore } from "../../state-machine/store/open-store.ts";

export interface StoreMaintenanceOptions {
  readonly member: MemberOptions;
  readonly opened: OpenedStore;
  /** Holds temporary files. */
  readonly snapDirectory: string;
  /** Told why a defragmentation or a snapshot has failed, since it may have met corruption. */
  readonly onScanError?: (error: unknown) => void;
}

/** A defragmentation is throttled for this long after a client request. */
const BUSY_MS = 1_000;

/** Operations on the whole store: defragmentation, snapshots and the storage version. */
export class StoreMaintenance {
  readonly #options: StoreMaintenanceOptions;
  #running: Promise<void> | undefined;
  #next: Promise<void> | undefined;
  #progress: DefragmentProgress | undefined;
  #isStopping = false;
  #endWait = (): void => {};
  #snapshotsOpened = 0;
  readonly #bound: RecordBound;

  constructor(options: StoreMaintenanceOptions) {
    this.#options = options;
    this.#bound = new RecordBound(options.member.logger);
  }

  get isDefragmenting(): boolean {
    return this.#running !== undefined;
  }

  /** Progress of the running defragmentation; undefined until the engine first reports it. */
  get defragmentProgress(): DefragmentProgress | undefined {
    return this.#progress;
  }

  /**
   * Frees unused space; requests are served meanwhile if the engine allows it. Calls made during a
   * run share the next run, since the current one may have begun before their compaction.
   * @param isUrgent true while it should not yield to requests
   * @throws BackendError of the engine; ApiError "stopped"
   */
  defragment(isUrgent = (): boolean => false): Promise<void> {
    if (this.#next !== undefined) return this.#next;
    const begin = (): Promise<void> => {
      this.#next = undefined;
      this.#running = this.#defragment(isUrgent).finally(() => {
        this.#running = undefined;
        this.#progress = undefined;
      });
      return this.#running;
    };
    if (this.#running === undefined) return begin();
    // If the current run fails, only its own callers get the error.
    this.#next = this.#running.then(begin, begin);
    return this.#next;
  }

  async #defragment(isUrgent: () => boolean): Promise<void> {
    const { clock, logger, metrics } = this.#options.member;
    const startMs = clock.nowMs();
    logger.info("starting defragment");
    const lines = progressLines(clock, "bytes", (fields) =>
      logger.info("defragment in progress", fields),
    );
    try {
      await this.#compactionsDone();
      await this.#options.opened.backend.defragment((progress) => {
        this.#refuseWhenStopping();
        this.#progress = progress;
        lines(progress.doneBytes, progress.totalBytes);
      }, this.#urgencyRule(isUrgent));
    } catch (error) {
      this.#options.onScanError?.(error);
      this.#refuseWhenStopping();
      throw error;
    }
    const tookMs = clock.nowMs() - startMs;
    metrics.histograms.backendDefrag.observe(tookMs / 1000);
    logger.info("finished defragment", { took: `${tookMs.toFixed(0)}ms` });
  }

  /**
   * When to skip throttling: it helps nobody in an idle store, and under NOSPACE it prolongs the
   * refusal of writes.
   */
  #urgencyRule(isUrgent: () => boolean): () => boolean {
    const { member, opened } = this.#options;
    const requests = () => this.#requests();
    const isBusy = watchRequests({ clock: member.clock, requests }, BUSY_MS);
    return () => !isBusy() || isUrgent() || opened.alarms.has(etcdserverpb.AlarmType.NOSPACE);
  }

  /** A count that changes with each request to the store. */
  #requests(): number {
    const { puts, deletes, ranges, txns } = this.#options.opened.store.counters;
    return puts + deletes + ranges + txns;
  }

  /** Ends a defragmentation at its next step: the call would keep the server from draining. */
  stop(): void {
    this.#isStopping = true;
    this.#endWait();
  }

  /** `--physical` waits only on the member that was asked; this one may still be compacting. */
  async #compactionsDone(): Promise<void> {
    this.#refuseWhenStopping();
    await new Promise<void>((resolve) => {
      this.#endWait = resolve;
      void this.#options.opened.store.compactionsDone().then(() => resolve());
    });
    this.#refuseWhenStopping();
  }

  #refuseWhenStopping(): void {
    if (this.#isStopping) throw apiError("stopped");
  }

  /**
   * The store's current state as an etcd snapshot file. However slow the reader is, the engine is
   * released within a time that depends on the snapshot's size; see `runAhead`.
   */
  openSnapshot(): Promise<SnapshotStream> {
    return this.#openSnapshot().catch((error: unknown) => {
      this.#options.onScanError?.(error);
      throw error;
    });
  }

  async #openSnapshot(): Promise<SnapshotStream> {
    const { member, opened, snapDirectory } = this.#options;
    const startMs = member.clock.nowMs();
    this.#snapshotsOpened++;
    const path = join(snapDirectory, `tmp${this.#snapshotsOpened}`);
    const { buffered } = opened;
    const bound = this.#bound.around(buffered.sizes);
    const view = await checkedView(buffered.sizes, () => buffered.view());
    const bucket = bound();
    const bounded = bucket && { bucket, clock: member.clock };
    return this.#throttled(startMs, await saveSnapshot(view, { fs: member.fs, path }, bounded));
  }

  /** Yields to client requests. Records the duration when the stream ends or is abandoned. */
  #throttled(startMs: number, snapshot: BoltStream): BoltStream {
    const { clock, metrics } = this.#options.member;
    const requests = () => this.#requests();
    const chunks = endWith(paceSnapshot(snapshot.chunks, { clock, requests }), async (failure) => {
      if (failure !== undefined) this.#options.onScanError?.(failure);
      // A generator that never began doesn't end its source.
      await snapshot.chunks.return();
      metrics.histograms.backendSnapshot.observe((clock.nowMs() - startMs) / 1000);
    });
    return { ...snapshot, chunks };
  }

  /** "X.Y.0", or empty while unknown. */
  storageVersion(): string {
    const { opened } = this.#options;
    return readStorageVersion((bucket, key) => opened.buffered.get(bucket, key));
  }

  setStorageVersion(version: string): void {
    const { opened } = this.#options;
    writeStorageVersion((bucket, key, value) => opened.buffered.put(bucket, key, value), version);
  }
}
