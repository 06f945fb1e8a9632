import { join } from "node:path";
import type { View } from "@kvorum/backends";
import type {
  AppliedState,
  ApplyRules,
  BackupSource,
  BackupStanding,
  BaseStream,
  ClusterIdentity,
  ProvenEnd,
} from "@kvorum/backup";
import {
  equalBytes,
  type LogIndex,
  type MainRevision,
  type MemberId,
  type Term,
} from "@kvorum/base";
import { buildName, thisBuild } from "@kvorum/base/node";
import { checkedView, type Store } from "@kvorum/mvcc";
import { type Entry, EntryType } from "@kvorum/raft";
import type { MemberOptions } from "../../boot/member-options.ts";
import type { MemberParts } from "../../boot/open-member.ts";
import { endWith } from "../../data-dir/snapshot/end-with.ts";
import { paceSnapshot } from "../../data-dir/snapshot/pace-snapshot.ts";
import { sendStore } from "../../data-dir/snapshot/send-store.ts";
import { withProgress } from "../../data-dir/snapshot/with-progress.ts";
import { readPosition } from "../../data-dir/stores/position.ts";
import { listSegments } from "../../data-dir/wal/read-wal.ts";
import type { Consensus } from "../../replication/consensus/consensus.ts";
import type { PeerLink } from "../../replication/link/peer-link.ts";
import { minLeaseTtlSecondsOf } from "../../shared/timing.ts";
import type { BackupCalls } from "../diagnostics/diagnostics-service.ts";
import type { RevisionTimes } from "../diagnostics/times/revision-times.ts";
import { AppliedEntries } from "./applied-entries.ts";
import { beganWithData, contradicts, identityOf } from "./cluster-identity.ts";
import { memberBackupLimits } from "./limits.ts";
import { type RestoreRecord, readRestore } from "./restore-record.ts";
import { withoutSecrets } from "./without-secrets.ts";

const NO_DATA = new Uint8Array(0);

/** What the backup uses of a running member. */
export interface BackedUpMember {
  readonly id: MemberId;
  readonly consensus: Consensus;
  readonly revisionTimes: RevisionTimes;
  noticeCorruption(error: unknown): void;
  /** Sets the observer that is told of each entry before it is applied, and stops with the member. */
  observe(create: (parts: MemberParts, peers: PeerLink) => EntryObserver): void;
}

/** Follows a member's entries. */
export interface EntryObserver {
  /** Called just before each entry is applied. */
  onEntry(entry: Entry): void;
  readonly control?: BackupControl;
  /** Called when the member stops: after the last client's call, and while it may still lead. If it rejects, the member still closes, and its stop then rejects too. */
  stop(): Promise<void>;
}

/** What a member uses of its backup. */
export interface BackupControl extends BackupCalls {
  /** What the member tells its peers. */
  standing(): BackupStanding;
  /** As `Fence.admit`. */
  admit(onFence: (reason: string | undefined) => void): Promise<void>;
}

/**
 * Connects the archiver to a running member. The write path only records each entry's index and
 * term. The entries are read back from the WAL later, and wait there while the target is down.
 */
export class MemberSource implements BackupSource {
  readonly rules: ApplyRules;
  readonly signer: string;
  readonly #member: BackedUpMember;
  readonly #parts: MemberParts;
  readonly #backlogBytesMax: number;
  readonly #entries: AppliedEntries;
  #lastProposal: LogIndex = 0;
  /** The store to which `#lastProposal` was applied. A leader's snapshot replaces the store. */
  #store: Store | undefined;
  /**
   * Collects the applied states while a base waits for its view. One of them is the view's state.
   */
  #passed: AppliedState[] | undefined;
  /** The first entry that the archive may still need. */
  #retainedIndex: LogIndex = 0;
  #basesOpened = 0;

  constructor(member: BackedUpMember, parts: MemberParts, backlogBytesMax: number) {
    const { options, disk } = parts;
    this.#member = member;
    this.#parts = parts;
    this.#backlogBytesMax = options.isEphemeral
      ? Math.min(backlogBytesMax, memberBackupLimits.ephemeralBacklogBytesMax)
      : backlogBytesMax;
    this.#entries = new AppliedEntries({ fs: options.fs, directory: disk.dataDir.walDirectory });
    this.signer = signerOf(options);
    this.rules = {
      release: buildName(thisBuild()),
      minLeaseTtlSeconds: minLeaseTtlSecondsOf(options),
      persistsLeaseCheckpoints: options.leaseCheckpoints?.persist ?? false,
    };
    disk.log.wal.retainedSequence = () => this.#oldestRetainedSequence();
  }

  /** Call just before each entry is applied. */
  onEntry(entry: Entry): void {
    this.#entries.applied(entry);
    if (!isProposal(entry)) return;
    if (this.#passed !== undefined) this.#notePassed(this.#passed);
    this.#lastProposal = entry.index;
    this.#store = this.#parts.opened.store;
  }

  applied(): AppliedState | undefined {
    const { store, auth } = this.#parts.opened;
    if (store !== this.#store) return undefined;
    const { currentRevision: revision } = store;
    return { index: this.#lastProposal, revision, authRevision: auth.revision };
  }

  leaderTerm(): Term | undefined {
    const { node } = this.#member.consensus;
    return node.isLeader ? node.term : undefined;
  }

  catchUp(signal: AbortSignal): Promise<void> {
    let abort = (): void => {};
    return new Promise<void>((ready, failed) => {
      signal.throwIfAborted();
      abort = () => failed(signal.reason);
      signal.addEventListener("abort", abort);
      this.#member.consensus.reads.wait({ ready, failed });
    }).finally(() => signal.removeEventListener("abort", abort));
  }

  async read(first: LogIndex, last: LogIndex): Promise<Uint8Array[] | undefined> {
    const entries = await this.#entries.read(first, last);
    return entries?.map((entry) => (isProposal(entry) ? withoutSecrets(entry.data) : NO_DATA));
  }

  isForcedAfter(index: LogIndex): boolean {
    return this.#entries.isForcedAfter(index);
  }

  restore(): RestoreRecord | undefined {
    const { opened, cluster } = this.#parts;
    return readRestore((bucket, key) => opened.buffered.get(bucket, key), cluster.id);
  }

  restoredEnd(): ProvenEnd | undefined {
    return this.restore()?.end;
  }

  identity(): ClusterIdentity | undefined {
    return identityOf(this.#parts);
  }

  contradicts(history: string): boolean {
    return contradicts(this.#parts, history);
  }

  beganWithData(): boolean {
    return beganWithData(this.#parts);
  }

  async retain(index: LogIndex): Promise<void> {
    this.#retainedIndex = index;
  }

  timeOf(revision: MainRevision): number | undefined {
    return this.#member.revisionTimes.timeOf(revision);
  }

  storeBytes(): number {
    return this.#parts.opened.buffered.sizes.heldBytes;
  }

  async openBase(): Promise<BaseStream> {
    const { options, disk, opened } = this.#parts;
    const { clock, fs } = options;
    const { buffered, store } = opened;
    const passed: AppliedState[] = [];
    this.#notePassed(passed);
    this.#passed = passed;
    let view: View | undefined;
    let state: AppliedState | undefined;
    try {
      view = await checkedView(buffered.sizes, () => buffered.view());
      const index = await indexOf(view);
      this.#notePassed(passed);
      // Entries that change nothing cause no commit to the engine, so the view's index may be lower
      // than that of every collected state. The first state then has the same data as the view.
      state = passed.findLast((each) => each.index <= index) ?? passed[0];
      if (state === undefined || opened.store !== store) {
        throw new Error("a leader's snapshot has replaced the store");
      }
    } catch (error) {
      this.#member.noticeCorruption(error);
      await view?.close();
      throw error;
    } finally {
      if (this.#passed === passed) this.#passed = undefined;
    }
    const held = { view, checkpoint: new Map(), close: () => view.close() };
    const spool = { fs, path: join(disk.dataDir.snapDirectory, `tmp-base${++this.#basesOpened}`) };
    const sending = { spool, clock, sizeBytes: this.storeBytes() };
    const { chunks, memory } = sendStore(held, { ...sending, form: "records" });
    const requests = () => store.currentRevision + store.counters.ranges;
    const watched = endWith(chunks, async (failure) => this.#member.noticeCorruption(failure));
    return {
      state,
      chunks: withProgress(paceSnapshot(watched, { clock, requests }), {
        clock,
        unit: "records",
        total: buffered.sizes.heldCount,
        log: (fields) => options.logger.info("backup base in progress", fields),
      }),
      recycle: (chunk) => memory.give(chunk),
      close: async () => void (await chunks.return()),
    };
  }

  /**
   * The oldest WAL segment of the backlog. Sizes are read from the files, because a small disk or
   * quota cuts segments early. A purge asks at its start, since a burst of writes can fill a small
   * disk between two ticks of the archiver.
   */
  async #oldestRetainedSequence(): Promise<number> {
    const { fs } = this.#parts.options;
    const { walDirectory } = this.#parts.disk.dataDir;
    const freeBytes = (await fs.freeBytes?.(walDirectory)) ?? Number.POSITIVE_INFINITY;
    const segments = await listSegments(fs, walDirectory);
    // The last segment doesn't count, since it may be preallocated.
    let oldest = segments.pop()!;
    let leftBytes = freeBytes < memberBackupLimits.freeBytesMin ? 0 : this.#backlogBytesMax;
    while (leftBytes > 0 && oldest.index > this.#retainedIndex && segments.length > 0) {
      oldest = segments.pop()!;
      leftBytes -= (await fs.stat(join(walDirectory, oldest.name)))?.sizeBytes ?? 0;
    }
    return oldest.sequence;
  }

  #notePassed(passed: AppliedState[]): void {
    const state = this.applied();
    if (state !== undefined) passed.push(state);
  }
}

/** As `OwnerRecord.signer`. */
export function signerOf(options: Pick<MemberOptions, "name" | "advertisePeerUrls">): string {
  return `${options.name} at ${options.advertisePeerUrls.join()}`;
}

function isProposal({ type, data }: Entry): boolean {
  return type === EntryType.Normal && data.length > 0;
}

/** The index of the last entry that was applied to the view's data. */
async function indexOf(view: View): Promise<LogIndex> {
  const meta: (readonly [Uint8Array, Uint8Array])[] = [];
  for await (const { keys, values } of view.scan("meta")) {
    meta.push(...keys.map((key, i) => [key, values[i]!] as const));
  }
  return readPosition((_, wanted) => meta.find(([key]) => equalBytes(key, wanted))?.[1]).index;
}
