import { type KeySpan, type PageReader, readKeys, type StoredKey } from "./read-keys.ts";

/** The requests of a revert. Any other failure, such as a compacted revision, is thrown. */
export interface RevertStore {
  readonly read: PageReader;
  /**
   * One transaction. If each key has its `modRevision`, it puts or deletes them all. Otherwise it
   * reads them all.
   */
  write(writes: readonly RevertWrite[]): Promise<WriteOutcome>;
  /** Whether the server accepts a transaction of `count` comparisons of `key`, and nothing else. */
  acceptsOps(key: string, count: number): Promise<boolean>;
  hasLease(id: bigint): Promise<boolean>;
}

export interface RevertWrite {
  readonly key: string;
  /** As of the plan; 0 if the key didn't exist. */
  readonly modRevision: number;
  /** The value and lease to put; undefined deletes the key. */
  readonly old: StoredKey | undefined;
}

/** A key that differs. Its values are views of a page, so a caller copies what it keeps. */
export interface RevertChange extends RevertWrite {
  /** The key as of the plan; undefined if it didn't exist. */
  readonly planned: StoredKey | undefined;
}

export type WriteOutcome =
  | { readonly kind: "written"; readonly revision: number }
  /** The present state of each key, in the order of the writes. */
  | { readonly kind: "changed"; readonly present: readonly (StoredKey | undefined)[] }
  /** "too-large": too many operations or bytes. Nothing was written. */
  | { readonly kind: "too-large" | "lease-not-found" };

export interface RevertOptions extends KeySpan {
  /** The state to bring back; at least 1. */
  readonly toRevision: number;
  /** The current revision when the revert was first planned. Later changes are never overwritten. */
  readonly plannedAt: number;
  /** To resume: the `position` of the interrupted revert. */
  readonly position?: number;
}

/** "skip": the key's old lease is gone. Without it, the key would never expire. */
export type RevertAction = "create" | "update" | "delete" | "skip";

export interface RevertPlan extends Readonly<Record<RevertAction, number>> {
  /** A lower bound. With more than one, readers can see a partly reverted state. */
  readonly transactions: number;
}

/** Why a key was not written. */
export type RevertProblem = "conflict" | "lease-gone" | "too-large";

export interface RevertProgress extends Record<RevertProblem, number> {
  /** How many of the differing keys, in key order, are dealt with. */
  position: number;
  written: number;
  /** Keys that were in their old state already, as after an interruption. */
  unchanged: number;
  transactions: number;
  /** The last transaction's revision; 0 before the first. */
  revision: number;
}

const LIMITS = {
  /** Below the default --max-request-bytes of 1.5 MiB. */
  txnBytes: 1_400_000,
  /** The default --max-txn-ops, and the most that is tried. */
  txnOps: 128,
  txnOpsMax: 4_096,
  /** Tags, lengths, revision and lease of one write. */
  writeOverheadBytes: 64,
  cachedLeases: 10_000,
} as const;

/**
 * Writes the state of some keys at an old revision as new revisions. The writes are the difference
 * between two fixed revisions, so `plan`, `apply` and a resumed revert all find the same ones, and
 * none of them holds more than a page.
 */
export class Revert {
  readonly progress: RevertProgress;
  readonly #store: RevertStore;
  readonly #options: RevertOptions;
  readonly #leases = new Map<bigint, boolean>();
  #opsMax: number = LIMITS.txnOps;
  #bytesMax: number = LIMITS.txnBytes;

  constructor(store: RevertStore, options: RevertOptions) {
    this.#store = store;
    this.#options = options;
    this.progress = {
      position: options.position ?? 0,
      written: 0,
      unchanged: 0,
      conflict: 0,
      "lease-gone": 0,
      "too-large": 0,
      transactions: 0,
      revision: 0,
    };
  }

  /** Reports each key that differs, in order. Writes nothing. */
  async plan(
    onKey: (key: string, action: RevertAction, change: RevertChange) => void,
  ): Promise<RevertPlan> {
    const counts = { create: 0, update: 0, delete: 0, skip: 0 };
    let bytes = 0;
    for await (const write of this.#differences()) {
      const action = (await this.#lacksLease(write)) ? "skip" : actionOf(write);
      counts[action]++;
      if (action !== "skip") bytes += Math.min(sizeOf(write), this.#bytesMax);
      onKey(write.key, action, write);
    }
    const writes = counts.create + counts.update + counts.delete;
    let ops = Math.max(1, Math.min(writes, LIMITS.txnOpsMax));
    while (ops > 1 && !(await this.#store.acceptsOps(this.#options.start, ops))) {
      ops = ops > LIMITS.txnOps ? LIMITS.txnOps : ops >> 1;
    }
    this.#opsMax = ops;
    return { ...counts, transactions: Math.ceil(Math.max(writes / ops, bytes / this.#bytesMax)) };
  }

  /**
   * Call after `plan`. If it throws, `progress` says where to resume.
   * @param signal ends it between two transactions
   * @returns false if the signal ended it
   */
  async apply(
    onProblem: (key: string, problem: RevertProblem) => void,
    signal?: { readonly aborted: boolean },
  ): Promise<boolean> {
    let batch: RevertWrite[] = [];
    let size = { keys: 0, bytes: 0 };
    const report = (key: string, problem: RevertProblem) => {
      this.progress[problem]++;
      onProblem(key, problem);
    };
    const flush = async () => {
      await this.#write(batch, report);
      this.progress.position += size.keys;
      batch = [];
      size = { keys: 0, bytes: 0 };
    };
    for await (const write of this.#differences()) {
      if (signal?.aborted) return false;
      if (await this.#lacksLease(write)) report(write.key, "lease-gone");
      else {
        if (batch.length >= this.#opsMax || size.bytes + sizeOf(write) > this.#bytesMax)
          await flush();
        // A view of the value would keep its whole page in memory.
        const old = write.old && { ...write.old, value: new Uint8Array(write.old.value) };
        batch.push({ key: write.key, modRevision: write.modRevision, old });
        size.bytes += sizeOf(write);
      }
      size.keys++;
    }
    if (signal?.aborted) return false;
    await flush();
    return true;
  }

  /** Repeats the transaction without the keys that stop it, and splits one that is too large. */
  async #write(
    writes: readonly RevertWrite[],
    report: (key: string, problem: RevertProblem) => void,
  ): Promise<void> {
    if (writes.length === 0) return;
    const { progress } = this;
    const outcome = await this.#store.write(writes);
    const rest: RevertWrite[] = [];
    if (outcome.kind === "written") {
      progress.written += writes.length;
      progress.transactions++;
      progress.revision = outcome.revision;
    } else if (outcome.kind === "changed") {
      for (const [i, write] of writes.entries()) {
        const present = outcome.present[i];
        if ((present?.modRevision ?? 0) === write.modRevision) rest.push(write);
        else if (isSame(present, write.old)) progress.unchanged++;
        else report(write.key, "conflict");
      }
    } else if (outcome.kind === "lease-not-found") {
      this.#leases.clear();
      for (const write of writes) {
        if (await this.#lacksLease(write)) report(write.key, "lease-gone");
        else rest.push(write);
      }
    } else if (writes.length === 1) report(writes[0]!.key, "too-large");
    else {
      this.#bytesMax = Math.min(
        this.#bytesMax,
        writes.reduce((sum, one) => sum + sizeOf(one), 0) / 2,
      );
      await this.#write(writes.slice(0, writes.length >> 1), report);
      rest.push(...writes.slice(writes.length >> 1));
    }
    await this.#write(rest, report);
  }

  /** Merges the keys of both revisions, from `position` on. */
  async *#differences(): AsyncGenerator<RevertChange, void, void> {
    const { toRevision, plannedAt } = this.#options;
    const olds = readKeys(this.#store.read, this.#options, toRevision);
    const news = readKeys(this.#store.read, this.#options, plannedAt);
    let nextOld = (await olds.next()).value;
    let nextNew = (await news.next()).value;
    for (let skipped = this.progress.position; nextOld !== undefined || nextNew !== undefined;) {
      const old = nextNew && nextOld && nextNew.key < nextOld.key ? undefined : nextOld;
      const planned = old === undefined || old.key === nextNew?.key ? nextNew : undefined;
      if (!isSame(old, planned) && skipped-- <= 0) {
        yield { key: (old ?? planned)!.key, modRevision: planned?.modRevision ?? 0, old, planned };
      }
      if (old !== undefined) nextOld = (await olds.next()).value;
      if (planned !== undefined) nextNew = (await news.next()).value;
    }
  }

  async #lacksLease({ old }: RevertWrite): Promise<boolean> {
    if (old === undefined || old.lease === 0n) return false;
    const exists = this.#leases.get(old.lease) ?? (await this.#store.hasLease(old.lease));
    if (this.#leases.size >= LIMITS.cachedLeases) this.#leases.clear();
    this.#leases.set(old.lease, exists);
    return !exists;
  }
}

function actionOf({ old, modRevision }: RevertWrite): RevertAction {
  if (old === undefined) return "delete";
  return modRevision === 0 ? "create" : "update";
}

/** The key is in the comparison, the write and the read. */
function sizeOf({ key, old }: RevertWrite): number {
  return 3 * key.length + (old?.value.length ?? 0) + LIMITS.writeOverheadBytes;
}

function isSame(left: StoredKey | undefined, right: StoredKey | undefined): boolean {
  if (left === undefined || right === undefined) return left === right;
  if (left.modRevision === right.modRevision) return true;
  if (left.lease !== right.lease || left.value.length !== right.value.length) return false;
  return left.value.every((byte, i) => byte === right.value[i]);
}
