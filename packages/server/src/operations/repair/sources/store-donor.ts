import { etcdserverpb } from "@kvorum/api";
import type { Coding } from "@kvorum/backends/recordstream";
import { hexId, type MemberId, messageOf, rethrowInvariant } from "@kvorum/base";
import { checkedView } from "@kvorum/mvcc";
import { type Message, MessageType } from "@kvorum/raft";
import type { MemberOptions } from "../../../boot/member-options.ts";
import type { History } from "../../../data-dir/history/history.ts";
import { endWith } from "../../../data-dir/snapshot/end-with.ts";
import { holdStore } from "../../../data-dir/snapshot/hold-store.ts";
import { sendStore } from "../../../data-dir/snapshot/send-store.ts";
import type { Position } from "../../../data-dir/stores/position.ts";
import type { Consensus } from "../../../replication/consensus/consensus.ts";
import { completeSnapshot } from "../../../replication/consensus/log/complete-snapshot.ts";
import type { Donor } from "../../../replication/link/peer-link.ts";
import { LOG_HOLD_MS } from "../../../replication/link/snapshot-exchange.ts";
import type {
  DonorRefusal,
  DonorResponse,
  RepairRequest,
} from "../../../replication/peer/codec/repair-codec.ts";
import type { Cluster } from "../../../shared/cluster/cluster.ts";
import type { InstallContext } from "../../../state-machine/store/install-snapshot.ts";
import { isCorruption } from "../../../state-machine/store/is-corruption.ts";
import type { OpenedStore } from "../../../state-machine/store/open-store.ts";

export interface StoreDonorOptions {
  readonly member: MemberOptions;
  readonly id: MemberId;
  readonly cluster: Cluster;
  readonly opened: OpenedStore;
  readonly context: InstallContext;
  /** A function, because the consensus is created after this object. */
  readonly consensus: () => Consensus;
  /** The last applied entry. */
  readonly position: () => Position;
  readonly history: () => History;
  /** The corruption that this member has met in its own store, if any. */
  readonly corruption: () => Error | undefined;
  readonly onCorruption: (error: Error) => void;
}

interface Transfer {
  readonly abort: AbortController;
  /** Never rejects. */
  readonly ended: Promise<void>;
}

/**
 * Sends this member's store to a member that is repairing its own. That needs no leader and no
 * quorum, because a store holds only the results of committed entries. It always sends records
 * rather than files, so that each record's checksum and the store's digest are verified as they are
 * read.
 */
export class StoreDonor implements Donor {
  readonly #options: StoreDonorOptions;
  /**
   * The running transfer to each member. A new request for the store aborts that member's old one.
   */
  readonly #transfers = new Map<MemberId, Transfer>();
  #logHeldUntilMs = 0;
  #isStopped = false;

  constructor(options: StoreDonorOptions) {
    this.#options = options;
  }

  /** Whether a receiver will soon need the log entries that follow the store that it was sent. */
  get needsLog(): boolean {
    return this.#transfers.size > 0 || this.#options.member.clock.nowMs() < this.#logHeldUntilMs;
  }

  /**
   * Responds to a member that looks for a donor. If the request has a ticket, this also starts to
   * send the store, and responds without waiting for the transfer.
   */
  respond({ from, ticket }: RepairRequest, coding: Coding): DonorResponse {
    const { id: donor, opened, position, consensus, history: applied } = this.#options;
    const refusal = this.#refusalOf(from);
    if (refusal !== undefined) return { kind: "refusal", donor, applied: applied(), ...refusal };
    if (ticket !== undefined && !this.#isStopped) this.#begin(from, { ticket, coding });
    const { index, term } = position();
    const sizeBytes = Math.ceil(opened.buffered.sizes.heldBytes);
    const { leader } = consensus().node;
    return { kind: "offer", donor, applied: applied(), index, term, sizeBytes, leader };
  }

  /** Aborts all transfers, and resolves when they no longer read the store. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    const transfers = [...this.#transfers.values()];
    for (const { abort } of transfers) abort.abort();
    await Promise.all(transfers.map(({ ended }) => ended));
  }

  #refusalOf(from: MemberId): Pick<DonorRefusal, "why" | "reason"> | undefined {
    const { cluster, opened, corruption } = this.#options;
    if (cluster.isRemoved(from)) {
      return { why: "removed", reason: `member ${hexId(from)} was removed from its cluster` };
    }
    if (corruption() !== undefined) return { why: "corrupt", reason: "its own store is corrupt" };
    const other = (reason: string) => ({ why: "other", reason }) as const;
    if (cluster.member(from) === undefined) return other(`it knows no member ${hexId(from)}`);
    // A CORRUPT alarm may name the wrong member, so this member's own store may be the bad one. An
    // alarm that names the requester is no obstacle, because its corruption is proven.
    const isInDoubt = opened.alarms
      .list()
      .some(({ alarm, memberID }) => alarm === etcdserverpb.AlarmType.CORRUPT && memberID !== from);
    return isInDoubt ? other("the alarm CORRUPT is raised") : undefined;
  }

  #begin(to: MemberId, order: Order): void {
    const { member, onCorruption } = this.#options;
    const previous = this.#transfers.get(to);
    previous?.abort.abort();
    const abort = new AbortController();
    const fields = { "remote-peer-id": hexId(to) };
    const run = async (): Promise<void> => {
      await previous?.ended;
      try {
        await this.#send(to, order, abort.signal);
        this.#logHeldUntilMs = member.clock.nowMs() + LOG_HOLD_MS;
        member.logger.info("sent the store for a repair", fields);
      } catch (error) {
        rethrowInvariant(error);
        const text = "failed to send the store for a repair";
        member.logger.warn(text, { ...fields, error: messageOf(error) });
        if (isCorruption(error)) onCorruption(error);
      } finally {
        if (this.#transfers.get(to)?.abort === abort) this.#transfers.delete(to);
      }
    };
    this.#transfers.set(to, { abort, ended: run() });
  }

  async #send(to: MemberId, { ticket, coding }: Order, signal: AbortSignal): Promise<void> {
    const { member, id, cluster, opened, context } = this.#options;
    const { buffered, backend } = opened;
    signal.throwIfAborted();
    const takeView = () =>
      checkedView(buffered.sizes, async () => {
        // Entries that wrote nothing still advance the position, and only a commit stores it.
        await buffered.flush();
        return backend.view();
      });
    const held = await holdStore({ fs: context.fs, engineDirectory: undefined, takeView });
    const { message, index } = await completeSnapshot(
      { ...EMPTY_SNAPSHOT_MESSAGE, from: id, to },
      held.view,
    ).catch(async (error: unknown) => {
      await held.close();
      throw error;
    });
    const fields = { "remote-peer-id": hexId(to), "snapshot-index": index };
    member.logger.info("sending the store for a repair", fields);
    const spool = { fs: context.fs, path: `${context.dataDir.snapDirectory}/tmp-to-${hexId(to)}` };
    const sizeBytes = buffered.sizes.heldBytes;
    const stream = sendStore(held, {
      form: "records",
      coding,
      spool,
      clock: member.clock,
      sizeBytes,
    });
    let readFailure: unknown;
    const chunks = endWith(stream.chunks, async (failure) => {
      readFailure = failure;
    });
    const content = { chunks, recycle: (chunk: Buffer) => stream.memory.give(chunk) };
    const urls = cluster.member(to)?.peerUrls ?? [];
    try {
      await member.peerClient.postDonation({ urls, ticket, signal }, message, content);
    } catch (error) {
      throw readFailure ?? error;
    } finally {
      await chunks.return();
    }
  }
}

interface Order {
  readonly ticket: string;
  readonly coding: Coding;
}

/** The message that carries a donated store's position and members. Raft never sees it. */
const EMPTY_SNAPSHOT_MESSAGE: Message = {
  type: MessageType.Snap,
  to: 0n,
  from: 0n,
  term: 0,
  logTerm: 0,
  index: 0,
  entries: [],
  commit: 0,
  snapshot: undefined,
  reject: false,
  rejectHint: 0,
  context: new Uint8Array(0),
};
