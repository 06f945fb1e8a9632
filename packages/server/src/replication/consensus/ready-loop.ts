// Step 6 of the write path: append to the WAL, send to followers; steps 7 and 8 follow from it.
import type { Clock } from "@kvorum/base";
import {
  type Entry,
  EntryType,
  type HardState,
  type Message,
  MessageType,
  type RawNode,
  type Ready,
  type Snapshot,
  type SoftState,
} from "@kvorum/raft";
import { serverLimits } from "../../shared/limits.ts";
import type { Proposer } from "./proposals/proposer.ts";
import type { ReadIndexQueue } from "./read-index.ts";

/** The log on disk; `Wal` implements it. */
export interface LogWriter {
  /** Entries, then the hard state; when `sync`, durable once it resolves. Calls keep their order. */
  append(
    hardState: HardState | undefined,
    entries: readonly Entry[],
    options: { readonly sync: boolean },
  ): Promise<void>;
}

/** Saves and installs a leader's snapshots, in two steps. */
export interface SnapshotSink {
  /** Records the snapshot on disk, before the hard state that commits it and any later entries. */
  save(snapshot: Snapshot): Promise<void>;
  /**
   * Makes the snapshot the store's content; if a crash comes first, the next start does.
   * @param stop may leave the install to the next start: the promise then rejects with its reason
   */
  install(snapshot: Snapshot, stop: AbortSignal): Promise<void>;
}

/** What the Ready loop drives. */
export interface ReadyLoopOptions {
  readonly node: RawNode;
  readonly log: LogWriter;
  readonly clock: Clock;
  readonly proposer: Proposer;
  readonly reads: ReadIndexQueue;
  /** Step 8: takes committed entries in order. */
  readonly apply: (entries: readonly Entry[]) => void;
  /** Called with entries as they go to the WAL, to prepare for applying them if they commit. */
  readonly onLogging?: ((entries: readonly Entry[]) => void) | undefined;
  /** Sends to other members. Never blocks: a message that can't be sent is dropped and reported. */
  readonly send: (messages: readonly Message[]) => void;
  readonly snapshots: SnapshotSink;
  readonly onSoftState: (state: SoftState) => void;
  /** The WAL could not be written, or a snapshot not installed: the node must stop. */
  readonly onFault: (error: unknown) => void;
}

/**
 * The only driver of the core. Once a turn of the event loop it hands queued proposals and reads to
 * the core and processes what `ready` returns:
 *
 * ```
 *  turn --> propose, readIndex --> ready --+--> send messages, apply what is committed
 *   ^                                      +--> WAL append (one write, one sync) --> saved --+
 *   +------------------------------------------------------------------------------------<--+
 * ```
 * While one batch is being synced the next one gathers (group commit). Two writes are never in
 * flight at once: the second would only wait behind the first in the file system, and a torn tail
 * could then hide an acknowledged batch behind a hole. A Ready that arrives during a write (with a
 * read state, say) is handled at once; only its WAL write waits. A follower also forwards proposals
 * during a write.
 *
 * A membership change is applied only once its commit index is in the WAL. Otherwise a restarted
 * member would need a quorum of the old members to learn that index again, and a removed member is
 * no longer there.
 *
 * A leader's snapshot is acknowledged once it is saved, and the WAL keeps taking entries during the
 * install. Installing a large store takes minutes: a member that took no entries meanwhile would be
 * missing from the quorum, and would be behind the leader's log again afterwards.
 */
export class ReadyLoop {
  readonly #options: ReadyLoopOptions;
  readonly #stop = new AbortController();
  #saving = false;
  #savingSinceMs = 0;
  #installing = false;
  /** Readys that wait for the next WAL write, in order. Excludes those of the write in flight. */
  #toSave: Ready[] = [];
  /** Committed entries that are held back: a membership change and everything after it. */
  readonly #held: { readonly entries: readonly Entry[]; readonly waitsFor: Ready | undefined }[] =
    [];
  #scheduled = false;
  #stopped = false;
  #hasFailed = false;
  #idle: (() => void) | undefined;

  constructor(options: ReadyLoopOptions) {
    this.#options = options;
  }

  /** Schedules a turn. Cheap, and may be called any number of times. */
  wake = (): void => {
    if (this.#scheduled || this.#stopped) return;
    this.#scheduled = true;
    this.#options.clock.soon(this.#turn);
  };

  /** Schedules no more turns. Resolves once any write or install in flight has ended. */
  stop(): Promise<void> {
    this.#stopped = true;
    this.#stop.abort();
    if (!this.#saving && !this.#installing) return Promise.resolve();
    return new Promise((resolve) => {
      this.#idle = resolve;
    });
  }

  #turn = (): void => {
    this.#scheduled = false;
    if (this.#stopped) return;
    const { proposer, reads, node } = this.#options;
    reads.flush();
    if (!this.#saving || this.#passesOn()) proposer.flush();
    while (node.hasReady()) this.#handle(node.ready());
  };

  /**
   * A follower forwards proposals during its WAL write, unless the disk hangs. It could not respond
   * to them then, and their Readys would pile up.
   */
  #passesOn(): boolean {
    const { node, clock } = this.#options;
    return !node.isLeader && clock.nowMs() - this.#savingSinceMs < serverLimits.forwardingMsMax;
  }

  #handle(ready: Ready): void {
    const { node, reads, send, apply, onLogging, onSoftState } = this.#options;
    if (ready.softState !== undefined) onSoftState(ready.softState);
    if (ready.messages.length > 0) send(ready.messages);
    if (ready.readStates.length > 0) reads.confirm(ready.readStates);
    const isHeld = this.#hold(ready);
    this.#toSave.push(ready);
    if (!this.#saving) this.#save();
    if (ready.committedEntries.length > 0 && !isHeld) apply(ready.committedEntries);
    else if (ready.readStates.length > 0) reads.applied(node.appliedIndex);
    // Entries that wait for a snapshot are unloaded from memory here; other entries are unloaded as
    // earlier ones are applied.
    if (node.pendingSnapshotIndex !== undefined) node.unload(serverLimits.logMemoryBytesMax);
    else if (ready.entries.length > 0) onLogging?.(ready.entries);
  }

  /** @returns whether its committed entries have to wait */
  #hold(ready: Ready): boolean {
    const entries = ready.committedEntries;
    const waitsFor = changesMembers(ready) ? ready : undefined;
    if (entries.length === 0 || (waitsFor === undefined && this.#held.length === 0)) return false;
    this.#held.push({ entries, waitsFor });
    return true;
  }

  #applyHeld(saved: readonly Ready[]): void {
    for (let first = this.#held[0]; first !== undefined && !this.#stopped; first = this.#held[0]) {
      if (first.waitsFor !== undefined && !saved.includes(first.waitsFor)) return;
      this.#held.shift();
      this.#options.apply(first.entries);
    }
  }

  /** Writes all Readys accepted since the last write, as one batch unless a snapshot splits it. */
  #save(): void {
    // One install runs at a time. Of the snapshots that arrive meanwhile, only the newest is
    // needed.
    if (this.#installing && this.#toSave[0]?.snapshot !== undefined) return;
    const batch = this.#takeBatch();
    const { readies } = batch;
    if (readies.length === 0) return;
    if (!readies.some(needsSync)) {
      this.#noteCommit(readies);
      this.#acknowledge(readies);
      this.#save();
      return;
    }
    this.#saving = true;
    this.#savingSinceMs = this.#options.clock.nowMs();
    this.#write(readies).then(
      () => this.#saved(batch),
      (error: unknown) => {
        this.#saving = false;
        this.#fail(error);
        this.#goOn();
      },
    );
  }

  /** A commit index need not be durable, so nothing waits: the WAL adds it to its next write. */
  #noteCommit(readies: readonly Ready[]): void {
    const hardState = newestHardState(readies);
    if (hardState === undefined) return;
    this.#options.log.append(hardState, [], { sync: false }).catch(this.#fail);
  }

  #fail = (error: unknown): void => {
    if (this.#hasFailed) return;
    this.#hasFailed = true;
    this.#stopped = true;
    this.#options.onFault(error);
  };

  /**
   * A Ready with a snapshot starts a new batch, because later entries build on the snapshot. With
   * several snapshots queued, what precedes the newest need not be written at all.
   */
  #takeBatch(): Batch {
    const newest = this.#toSave.findLastIndex(({ snapshot }) => snapshot !== undefined);
    const oldest = this.#toSave.findIndex(({ snapshot }) => snapshot !== undefined);
    if (oldest > 0) return { superseded: [], readies: this.#toSave.splice(0, oldest) };
    const readies = this.#toSave;
    this.#toSave = [];
    return { superseded: newest > 0 ? readies.splice(0, newest) : [], readies };
  }

  async #write(batch: readonly Ready[]): Promise<void> {
    const { snapshots, log } = this.#options;
    const first = batch[0];
    const snapshot = first?.snapshot;
    const hardState = newestHardState(batch);
    const single = batch.length === 1 ? first : undefined;
    const entries = single?.entries ?? batch.flatMap((ready) => ready.entries);
    if (snapshot !== undefined) {
      await snapshots.save(snapshot);
      // A snapshot counts only once it is committed, so that commit is written first. Otherwise a
      // torn write could leave the new entries in the WAL without it, after a gap or after entries
      // that the snapshot has replaced.
      if (hardState !== undefined && entries.length > 0) {
        await log.append({ ...hardState, commit: snapshot.metadata.index }, [], { sync: true });
      }
    }
    await log.append(hardState, entries, { sync: true });
  }

  #saved({ superseded, readies }: Batch): void {
    this.#saving = false;
    for (const ready of superseded) this.#pass(ready);
    this.#acknowledge(readies);
    if (this.#held.length > 0) this.#applyHeld([...superseded, ...readies]);
    const snapshot = readies[0]?.snapshot;
    if (snapshot !== undefined) void this.#install(snapshot);
    this.#goOn();
  }

  async #install(snapshot: Snapshot): Promise<void> {
    const { snapshots, node } = this.#options;
    const { signal } = this.#stop;
    this.#installing = true;
    try {
      await snapshots.install(snapshot, signal);
      node.installed(snapshot);
    } catch (error) {
      if (!signal.aborted || error !== signal.reason) this.#fail(error);
    }
    this.#installing = false;
    this.#goOn();
  }

  /** Continues after a write or an install. */
  #goOn(): void {
    if (this.#stopped) {
      if (!this.#saving && !this.#installing) this.#idle?.();
      return;
    }
    this.#turn();
    if (!this.#saving) this.#save();
  }

  /** A newer snapshot supersedes this Ready: its votes are sent, no entry is acknowledged. */
  #pass(ready: Ready): void {
    const votes = ready.messagesAfterSync.filter(({ type }) => type !== MessageType.AppResp);
    if (votes.length > 0) this.#options.send(votes);
    this.#options.node.saved(ready);
  }

  /** Sends the Readys' votes and acknowledgements, except superseded acknowledgements. */
  #acknowledge(readies: readonly Ready[]): void {
    const { send, node } = this.#options;
    const messages =
      readies.length === 1
        ? readies[0]!.messagesAfterSync
        : withoutSupersededAcks(readies.flatMap((ready) => ready.messagesAfterSync));
    if (messages.length > 0) send(messages);
    for (const ready of readies) node.saved(ready);
  }
}

/** Readys that are saved by one write. */
interface Batch {
  /** Readys from an older snapshot up to the newest one, whose entries need not be written. */
  readonly superseded: readonly Ready[];
  readonly readies: readonly Ready[];
}

/** Leaves out each acknowledgement that the next message repeats with a later position. */
function withoutSupersededAcks(messages: readonly Message[]): readonly Message[] {
  return messages.filter((message, i) => {
    const next = messages[i + 1];
    if (next === undefined || !isAcknowledgement(message) || !isAcknowledgement(next)) return true;
    return next.to !== message.to || next.term !== message.term || next.index < message.index;
  });
}

function isAcknowledgement(message: Message): boolean {
  return message.type === MessageType.AppResp && !message.reject;
}

function needsSync(ready: Ready): boolean {
  return ready.mustSync || changesMembers(ready);
}

function changesMembers({ committedEntries }: Ready): boolean {
  for (const { type } of committedEntries) if (type !== EntryType.Normal) return true;
  return false;
}

function newestHardState(readies: readonly Ready[]): HardState | undefined {
  return readies.findLast((ready) => ready.hardState !== undefined)?.hardState;
}
