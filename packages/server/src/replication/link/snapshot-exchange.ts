import {
  goDuration,
  hexId,
  type LogIndex,
  type MemberId,
  rethrowInvariant,
  type Term,
} from "@kvorum/base";
import { checkedView } from "@kvorum/mvcc";
import type { Message } from "@kvorum/raft";
import { DiskReserve } from "../../data-dir/snapshot/disk-reserve.ts";
import { endWith } from "../../data-dir/snapshot/end-with.ts";
import { type HeldStore, holdStore } from "../../data-dir/snapshot/hold-store.ts";
import { MEMBER_PATIENCE_MS } from "../../data-dir/snapshot/limits.ts";
import { RecordBound } from "../../data-dir/snapshot/record-bound.ts";
import { saveDatabase } from "../../data-dir/snapshot/save-snapshot.ts";
import { type ArrivingStore, sendStore } from "../../data-dir/snapshot/send-store.ts";
import { withProgress } from "../../data-dir/snapshot/with-progress.ts";
import {
  type InstallContext,
  saveReceivedDatabase,
} from "../../state-machine/store/install-snapshot.ts";
import { isCorruption } from "../../state-machine/store/is-corruption.ts";
import type { OpenedStore } from "../../state-machine/store/open-store.ts";
import type { ReceivedStores } from "../../state-machine/store/received-stores.ts";
import type { Consensus } from "../consensus/consensus.ts";
import { completeSnapshot } from "../consensus/log/complete-snapshot.ts";
import type { PeerTransport } from "../peer/peer-transport.ts";
import type { SnapshotForm } from "../peer/snapshot/snapshot-form.ts";
import type { ReplicationOptions } from "../replication-options.ts";
import { SnapshotRetries } from "./snapshot-retries.ts";

export interface SnapshotExchangeOptions {
  readonly member: ReplicationOptions;
  readonly opened: OpenedStore;
  readonly context: InstallContext;
  readonly received: ReceivedStores;
  readonly transport: Pick<
    PeerTransport,
    "sendSnapshot" | "snapshotForm" | "snapshotCoding" | "respondingSinceMs"
  >;
  /** A function, because the consensus is created after this object. */
  readonly consensus: () => Consensus;
  /**
   * Called if a snapshot fails because this member's store is corrupt. Later ones would fail too.
   */
  readonly onCorruption: (error: Error) => void;
}

/**
 * How long the Raft log is kept after a snapshot has arrived. The receiver still needs the entries
 * that follow it, and compacting them at once would force another snapshot.
 * Source: etcd's releaseDelayAfterSnapshot.
 */
export const LOG_HOLD_MS = 30_000;

/**
 * How long a receiver may take to acknowledge a snapshot. After that it is treated as if it had.
 * Source: an older release installs the snapshot first, which takes a minute on a busy machine.
 */
const INSTALL_MS_MAX = 600_000;

/** Spool files are numbered up to this, then from the start again. */
const SNAPSHOTS_SPOOLED_MAX = 1_000_000;

interface Receiver {
  readonly index: LogIndex;
  /** The term in which the snapshot was sent. */
  readonly term: Term;
  readonly form: SnapshotForm;
  untilMs: number;
}

/** Sends the store to a follower that fell behind, and receives a leader's store. */
export class SnapshotExchange {
  readonly #options: SnapshotExchangeOptions;
  readonly #bound: RecordBound;
  readonly #retries: SnapshotRetries;
  #sent = 0;
  #received = 0;
  #inFlight = 0;
  #logHeldUntilMs = 0;
  /** The last snapshot sent to each member, until that member has reached its index. */
  readonly #receivers = new Map<MemberId, Receiver>();
  /**
   * The members whose last snapshot was sent as files, and failed. Their next one is sent as
   * records, which have fewer requirements.
   */
  readonly #failedWithFiles = new Set<MemberId>();

  constructor(options: SnapshotExchangeOptions) {
    this.#options = options;
    this.#bound = new RecordBound(options.member.logger);
    this.#retries = new SnapshotRetries({
      clock: options.member.clock,
      respondingSinceMs: (id) => options.transport.respondingSinceMs(id),
      onDue: (id) => this.#tellRaft(id, false),
    });
  }

  /** Whether a receiver still needs the log entries that follow its snapshot. */
  get needsLog(): boolean {
    const nowMs = this.#options.member.clock.nowMs();
    this.#dismissReceivers(nowMs);
    return this.#inFlight > 0 || this.#receivers.size > 0 || nowMs < this.#logHeldUntilMs;
  }

  /**
   * Whether a member's next snapshot is about to be taken, should it need one. False while its
   * snapshot is being sent or installed, and while a retry is delayed.
   */
  isAheadFor(id: MemberId): boolean {
    return !this.#receivers.has(id) && !this.#retries.isPausing(id);
  }

  /** Adds the store's current state to a MsgSnap, and streams both to the follower. */
  send(message: Message): void {
    this.#inFlight++;
    this.#retries.began(message.to);
    this.#send(message).catch((error: unknown) => {
      rethrowInvariant(error);
      this.#options.member.logger.warn("failed to send database snapshot", {
        to: hexId(message.to),
        error: String(error),
      });
      this.report(message, false);
      if (isCorruption(error)) this.#options.onCorruption(error);
    });
  }

  /**
   * Records whether a sent snapshot arrived. Raft is told only if the term has not changed since.
   */
  report({ to, term }: Pick<Message, "to" | "term">, arrived: boolean): void {
    const { member, consensus } = this.#options;
    this.#inFlight--;
    const receiver = this.#receivers.get(to);
    if (term !== consensus().node.term) {
      // Raft has forgotten this snapshot, and may have asked for another.
      if (receiver?.term === term) this.#receivers.delete(to);
      return;
    }
    if (!arrived && receiver?.form === "files") this.#failedWithFiles.add(to);
    else this.#failedWithFiles.delete(to);
    if (arrived) {
      if (receiver) receiver.untilMs = member.clock.nowMs() + INSTALL_MS_MAX;
      this.#retries.arrived(to);
      this.#tellRaft(to, true);
      return;
    }
    this.#receivers.delete(to);
    const pauseMs = Math.round(this.#retries.failed(to));
    if (pauseMs === 0) return;
    const fields = { "remote-peer-id": hexId(to), "retry-after": goDuration(pauseMs) };
    member.logger.info("pausing before the next snapshot", fields);
  }

  /** Call it after the transport has stopped. */
  stop(): void {
    this.#retries.stop();
  }

  /**
   * Receives a leader's bbolt file, and resolves when that is durable.
   * @throws Error if the snapshot's term has ended; StorageError "NO_SPACE"
   */
  async receiveDatabase(message: Message, db: AsyncIterable<Buffer>): Promise<void> {
    const { context, member } = this.#options;
    const { snapshotDbSave, snapshotDbSync } = member.metrics.histograms;
    const startMs = member.clock.nowMs();
    this.#received = (this.#received + 1) % SNAPSHOTS_SPOOLED_MAX;
    const received = { index: indexOf(message), arrival: this.#received };
    const { fs, dataDir } = this.#options.context;
    const reserve = new DiskReserve(fs, dataDir.snapDirectory);
    const chunks = reserve.guardChunks(db, () => this.#refuseOutdated(message));
    await saveReceivedDatabase(context, received, chunks, async (file) => {
      const syncStartMs = member.clock.nowMs();
      await file.sync();
      snapshotDbSync.observe(this.#secondsSince(syncStartMs));
    });
    snapshotDbSave.observe(this.#secondsSince(startMs));
  }

  /**
   * Receives a leader's records or files into a new store, and resolves when that is durable.
   * @throws Error if the snapshot's term has ended; StorageError "NO_SPACE"
   */
  async receiveStore(message: Message, { form, source }: ArrivingStore): Promise<void> {
    const { received, member, context } = this.#options;
    const startMs = member.clock.nowMs();
    const reserve = new DiskReserve(context.fs, context.dataDir.memberDirectory);
    const guarded = reserve.guardSource(source, () => this.#refuseOutdated(message));
    await received.receive(indexOf(message), { form, source: guarded });
    member.metrics.histograms.snapshotDbSave.observe(this.#secondsSince(startMs));
  }

  /** Called after raft has stepped a snapshot message; drops the store unless raft needs it. */
  stepped(message: Message): void {
    const { node } = this.#options.consensus();
    if (node.pendingSnapshotIndex !== indexOf(message)) this.drop(message);
  }

  /** Discards the store that was received with this message. */
  drop(message: Message): void {
    const { received, member, consensus } = this.#options;
    const index = indexOf(message);
    const isPassed = index <= consensus().node.committedIndex;
    const discarded = [received.discard(index), isPassed && received.discardDatabase(index)];
    Promise.all(discarded).catch((error: unknown) => {
      rethrowInvariant(error);
      member.logger.warn("failed to remove a snapshot that was not needed", {
        "snapshot-index": index,
        error: String(error),
      });
    });
  }

  async #send(message: Message): Promise<void> {
    const { opened, context, member, transport } = this.#options;
    const startMs = member.clock.nowMs();
    const bound = this.#bound.around(opened.buffered.sizes);
    const { held, form } = await this.#hold(message.to);
    const bucket = bound();
    const bounded = bucket && { bucket, clock: member.clock, patienceMs: MEMBER_PATIENCE_MS };
    this.#sent = (this.#sent + 1) % SNAPSHOTS_SPOOLED_MAX;
    const path = `${context.dataDir.snapDirectory}/tmp-send-${this.#sent}`;
    const spool = { fs: context.fs, path };
    const complete = await completeSnapshot(message, held.view).catch(async (error: unknown) => {
      await held.close();
      throw error;
    });
    const { index } = complete;
    const { to, term } = message;
    this.#receivers.set(to, { index, term, form, untilMs: Number.POSITIVE_INFINITY });
    const { sizeInUseBytes: sizeBytes } = opened.backend.stat();
    const coding = transport.snapshotCoding(message.to);
    const content =
      form === "database"
        ? await saveDatabase(held.view, spool, bounded)
        : sendStore(held, { form, coding, spool, clock: member.clock, sizeBytes });
    const { backendSnapshot } = member.metrics.histograms;
    const chunks = endWith(content.chunks, async (failure) => {
      backendSnapshot.observe(this.#secondsSince(startMs));
      if (isCorruption(failure)) this.#options.onCorruption(failure);
    });
    transport.sendSnapshot(complete.message, {
      form,
      totalBytes: content.totalBytes,
      chunks: withProgress(this.#withinTerm(message, chunks), {
        clock: member.clock,
        ...(form === "records"
          ? { unit: "records", total: opened.buffered.sizes.heldCount }
          : { unit: "bytes", total: content.totalBytes }),
        log: (fields) =>
          member.logger.info("snapshot in progress", { "remote-peer-id": hexId(to), ...fields }),
      }),
      recycle: (chunk) => content.memory.give(chunk),
      close: () => this.#endSending(chunks, index),
    });
  }

  /**
   * Ends the stream, which removes its spool file. A failure is only logged: a leftover file just
   * takes space, and the next start removes it.
   */
  #endSending(chunks: AsyncGenerator<Buffer, void>, index: LogIndex): void {
    chunks.return().catch((error: unknown) => {
      rethrowInvariant(error);
      this.#options.member.logger.warn("failed to clean up after sending a snapshot", {
        "snapshot-index": index,
        error: String(error),
      });
    });
  }

  async *#withinTerm(message: Message, chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    for await (const chunk of chunks) {
      this.#refuseOutdated(message);
      yield chunk;
    }
  }

  /**
   * Ends a transfer from an earlier term, since Raft would ignore the snapshot after all of it was
   * stored. Raft also ignores a snapshot whose index it already has. That transfer must finish,
   * though, because Raft's response is how the leader learns of it.
   */
  #refuseOutdated({ term }: Message): void {
    if (term >= this.#options.consensus().node.term) return;
    throw new Error(`term ${term} has ended; the leader of the next sends its own store`);
  }

  /**
   * Takes a view of the store, and chooses the format in which to send it. The index checkpoint is
   * held only if the store is to be sent as files.
   */
  async #hold(to: MemberId): Promise<{ readonly held: HeldStore; readonly form: SnapshotForm }> {
    const { opened, context, transport } = this.#options;
    const { buffered, backend, engineDirectory } = opened;
    const haveFilesFailed = this.#failedWithFiles.has(to) && this.#retries.hasFailed(to);
    const wantsFiles = transport.snapshotForm(to) === "files" && !haveFilesFailed;
    const held = await holdStore({
      fs: context.fs,
      engineDirectory: wantsFiles ? engineDirectory : undefined,
      // The buffer is flushed first. Entries that wrote nothing still advance the applied position,
      // and only a commit stores that. A view of the buffered store would not commit, so it could
      // be older than the index that Raft asked for.
      //
      // The view may include entries that arrive during the flush, so `HeldProposals` holds back
      // the receiver's own proposals. A joining etcd waits for the entry that publishes its name.
      // It never serves if that entry is inside a snapshot above index 5,000 and no other entry
      // follows.
      takeView: () =>
        checkedView(buffered.sizes, async () => {
          await buffered.flush();
          return backend.view({ files: wantsFiles });
        }),
    });
    // There are no files if the store is read only through its library, or if copying them failed.
    if (wantsFiles) return { held, form: held.view.files === undefined ? "records" : "files" };
    return { held, form: transport.snapshotForm(to) === "database" ? "database" : "records" };
  }

  /**
   * Forgets the receivers that have reached their snapshot's index, or have run out of time. The
   * Raft log is then kept for another `LOG_HOLD_MS`.
   */
  #dismissReceivers(nowMs: number): void {
    if (this.#receivers.size === 0) return;
    const { progress } = this.#options.consensus().node.status();
    for (const [id, { index, untilMs }] of this.#receivers) {
      const match = progress.get(id)?.match;
      if (match !== undefined && match < index && nowMs < untilMs) continue;
      this.#receivers.delete(id);
      if (match !== undefined) this.#logHeldUntilMs = nowMs + LOG_HOLD_MS;
    }
  }

  /** Until it gets this report, raft sends the member only heartbeats. */
  #tellRaft(to: MemberId, arrived: boolean): void {
    const consensus = this.#options.consensus();
    consensus.node.reportSnapshot(to, arrived);
    consensus.wake();
  }

  #secondsSince(startMs: number): number {
    return (this.#options.member.clock.nowMs() - startMs) / 1000;
  }
}

function indexOf(message: Message): LogIndex {
  return message.snapshot?.metadata.index ?? 0;
}
