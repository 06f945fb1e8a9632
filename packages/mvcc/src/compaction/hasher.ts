import { apiError } from "@kvorum/api";
import type { Bucket } from "@kvorum/backends";
import { type MainRevision, progressLines, turn, utf8 } from "@kvorum/base";
import { verifiedView } from "../check/digest-check.ts";
import { limits } from "../limits.ts";
import { BatchCursor } from "../record/batch-cursor.ts";
import type { StoreOptions } from "../store-options.ts";
import type { StoreState } from "../store-state.ts";
import { CrcGatherer, findKept, RevisionHasher } from "./revision-hasher.ts";

/** A hash of the revisions up to `revision`; `compactRevision` is -1 when never compacted. */
export interface RevisionHash {
  readonly hash: number;
  readonly revision: MainRevision;
  readonly compactRevision: MainRevision;
}

/** The result of HashKV. */
export interface Hashes {
  readonly hash: number;
  readonly compactRevision: MainRevision;
  readonly hashRevision: MainRevision;
  readonly currentRevision: MainRevision;
}

/**
 * The caller of a hash. Hashing reads the whole store and delays compactions, so it stops when the
 * caller cancels.
 */
export interface HashCaller {
  readonly cancelled: boolean;
  /** Reports the progress of HashKV; throwing aborts the hash. */
  onProgress?(readBytes: number, totalBytes: number): void;
}

/**
 * Serves HashKV, and keeps the hashes computed during compactions. Those are consulted first, so
 * that members can compare the latest compact revisions however far each has compacted.
 */
export class Hasher {
  readonly #state: StoreState;
  readonly #log: StoreOptions["log"];
  /** By ascending revision. */
  #compactionHashes: RevisionHash[] = [];
  /** Running hashes of revisions below this one are aborted. */
  #wantedFrom = 0;

  constructor(state: StoreState, log: StoreOptions["log"]) {
    this.#state = state;
    this.#log = log;
  }

  /** Aborts, with "compacted", the hashes that block the compactions requested so far. */
  yieldToCompaction(): void {
    this.#wantedFrom = this.#state.compactRevision;
  }

  async hashKv(requested: MainRevision, caller?: HashCaller): Promise<Hashes> {
    const { currentRevision, compactRevision } = this.#state;
    const cached = this.#compactionHashes.find(({ revision }) => revision === requested);
    if (cached !== undefined) {
      const { hash, revision: hashRevision, compactRevision: cachedCompactRevision } = cached;
      return { hash, hashRevision, compactRevision: cachedCompactRevision, currentRevision };
    }
    if (requested > 0 && requested < compactRevision) throw apiError("compacted");
    if (requested > currentRevision) throw apiError("futureRevision");
    const revision = requested === 0 ? currentRevision : requested;
    const { clock, timings } = this.#state;
    const startMs = clock.nowMs();
    const hash = await this.#hashUpTo(revision, compactRevision, caller);
    timings?.hashByRevision(clock.nowMs() - startMs);
    return { hash, compactRevision, hashRevision: revision, currentRevision };
  }

  store(hash: RevisionHash): void {
    // A store can be compacted at 0, but a request for the hash of 0 means the current revision.
    if (hash.revision === 0) return;
    const hashes = [...this.#compactionHashes, hash];
    hashes.sort((left, right) => left.revision - right.revision);
    this.#compactionHashes = hashes.slice(-limits.compactionHashesMax);
  }

  compactionHashes(): readonly RevisionHash[] {
    return this.#compactionHashes;
  }

  async hashAll(
    caller?: HashCaller,
  ): Promise<{ readonly hash: number; readonly revision: MainRevision }> {
    const { clock, currentRevision: revision, timings } = this.#state;
    const startMs = clock.nowMs();
    const view = verifiedView(await this.#state.records.view());
    const gather = new CrcGatherer();
    try {
      for (const bucket of BUCKETS_IN_ORDER) {
        gather.add(utf8(bucket));
        for await (const batch of view.scan(bucket)) {
          this.#checkWanted(caller);
          const cursor = new BatchCursor(batch);
          for (let i = 0; i < cursor.count; i++) {
            cursor.moveTo(i);
            if (bucket === "meta" && META_OF_MEMBER.has(cursor.keyText())) continue;
            gather.addRecord(cursor);
          }
          gather.endBatch();
          cursor.recycle();
          await turn(clock);
        }
      }
    } finally {
      await view.close();
    }
    timings?.hash(clock.nowMs() - startMs);
    return { hash: gather.digest(), revision };
  }

  async #hashUpTo(
    revision: number,
    compactRevision: number,
    caller: HashCaller | undefined,
  ): Promise<number> {
    const { index, records, pins, clock } = this.#state;
    // A negative revision covers no record, so it needs no pin.
    const release = revision < 0 ? undefined : pins.hold(revision);
    try {
      // The engine may open the view later, in its thread. No newer compaction may delete first.
      const view = verifiedView(await records.view().finally(pins.hold(compactRevision)));
      try {
        const hashed = { compactRevision, revision };
        const kept = await findKept(index, hashed, () => {
          this.#checkWanted(caller);
          return turn(clock);
        });
        const hasher = new RevisionHasher({ ...hashed, ...kept });
        const totalBytes = records.sizes.heldBytes;
        const lines = progressLines(clock, "bytes", (fields) =>
          this.#log?.("hash in progress", { revision, ...fields }),
        );
        let readBytes = 0;
        for await (const batch of view.scan("key")) {
          this.#checkWanted(caller);
          if (revision >= 0 && revision < this.#wantedFrom) throw apiError("compacted");
          caller?.onProgress?.(readBytes, totalBytes);
          lines(readBytes, totalBytes);
          const cursor = new BatchCursor(batch);
          for (let i = 0; i < cursor.count; i++) {
            cursor.moveTo(i);
            hasher.add(cursor);
            readBytes += cursor.bytes;
            if (i % limits.hashChunkRecords === limits.hashChunkRecords - 1) await turn(clock);
          }
          hasher.endBatch();
          cursor.recycle();
        }
        return hasher.digest();
      } finally {
        await view.close();
      }
    } finally {
      release?.();
    }
  }

  /** A store that is closing to install a leader's snapshot can't wait minutes for a hash. */
  #checkWanted(caller: HashCaller | undefined): void {
    if (caller?.cancelled === true) throw apiError("contextCanceled");
    if (this.#state.pins.isClosing) throw apiError("timeout");
  }
}

/** All buckets, in byte order of their names. */
const BUCKETS_IN_ORDER: readonly Bucket[] = [
  "alarm",
  "auth",
  "authRoles",
  "authUsers",
  "cluster",
  "key",
  "lease",
  "members",
  "members_removed",
  "meta",
];

/** Records of bucket "meta" that may differ between equal members. */
const META_OF_MEMBER = new Set(["term", "consistent_index", "storageVersion", "olderEpochs"]);
