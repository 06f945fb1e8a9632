import { assert, createPrng, type LogIndex, type MemberId, type Prng } from "@kvorum/base";
import { decodeConfChange } from "../confchange/conf-change-codec.ts";
import { createRawNode } from "../create-raw-node.ts";
import type { RawNode, RawNodeOptions, Ready } from "../raw-node.ts";
import {
  type ConfState,
  type Entry,
  EntryType,
  type Message,
  type ReadState,
  type Snapshot,
} from "../types.ts";
import { type Disk, decodeState, decodeText, encodeState } from "./disk.ts";

export type HostTuning = Partial<
  Omit<
    RawNodeOptions,
    | "id"
    | "hardState"
    | "confState"
    | "compacted"
    | "entries"
    | "applied"
    | "snapshot"
    | "unloaded"
    | "unloadedTo"
    | "backlog"
  >
>;

/** Where messages and served reads go. */
export interface HostSinks {
  readonly send: (message: Message) => void;
  readonly read?: (state: ReadState) => void;
  /** Called with each entry as the application applies it. */
  readonly applied?: (entry: Entry) => void;
}

/**
 * A member with a simulated disk and application, for tests: it drives a RawNode exactly as the
 * contract of Ready asks, but lets the test decide when a Ready is saved and when it is applied.
 */
export class Host {
  readonly id: MemberId;
  readonly disk: Disk;
  node: RawNode;
  /** The data of all normal entries applied, in order. */
  state: string[] = [];
  applied: LogIndex = 0;
  confState: ConfState;
  readonly #tuning: HostTuning;
  readonly #sinks: HostSinks;
  /** If the entries in memory exceed this size, the oldest are kept only on disk. */
  readonly #loadedBytesMax: number;
  /** Where the entries begin that were read from the disk, and those that are still to be read. */
  #readFrom: LogIndex = 0;
  #wantedFrom: LogIndex = 0;
  #saving: Ready[] = [];
  #applying: (readonly Entry[] | Snapshot)[] = [];

  constructor(
    id: MemberId,
    setup: {
      readonly disk: Disk;
      readonly tuning: HostTuning;
      readonly sinks: HostSinks;
      readonly loadedBytesMax?: number | undefined;
    },
  ) {
    this.id = id;
    this.disk = setup.disk;
    this.#tuning = setup.tuning;
    this.#sinks = setup.sinks;
    this.#loadedBytesMax = setup.loadedBytesMax ?? Number.POSITIVE_INFINITY;
    this.confState = setup.disk.confState;
    this.node = this.restart();
  }

  get savesInFlight(): number {
    return this.#saving.length;
  }
  get hasToApply(): boolean {
    return this.#applying.length > 0;
  }

  /** Begins anew from the disk; all that was only in memory is gone. */
  restart(): RawNode {
    const { disk } = this;
    this.#saving = [];
    this.#applying = [];
    this.state = [...disk.checkpoint];
    this.applied = disk.applied;
    this.confState = disk.confState;
    this.node = createRawNode({
      ...defaultTuning(createPrng(Number(this.id))),
      ...this.#tuning,
      id: this.id,
      hardState: disk.hardState,
      confState: disk.confState,
      compacted: disk.compacted,
      ...this.#entriesAtStart(),
      applied: disk.applied,
      snapshot: () => this.snapshot(),
      unloaded: (low) => this.#read(low),
      backlog: { applyingBytesMax: this.#loadedBytesMax, read: (low) => this.#readBacklog(low) },
    });
    return this.node;
  }

  /** Takes a Ready, sends what may travel at once, and queues the rest. */
  take(): Ready {
    const ready = freeze(this.node.ready());
    this.#saving.push(ready);
    for (const message of ready.messages) this.#sinks.send(message);
    for (const state of ready.readStates) this.#sinks.read?.(state);
    if (ready.committedEntries.length > 0) this.#applying.push(ready.committedEntries);
    this.node.unload(this.#loadedBytesMax);
    return ready;
  }

  /** The oldest Ready in flight is durable. */
  save(): void {
    const ready = this.#saving.shift();
    assert(ready !== undefined, "nothing to save");
    this.#write(ready, ready.entries.length);
    // All that waits is void: entries before it, and snapshots that were not installed.
    if (ready.snapshot !== undefined) this.#applying = [ready.snapshot];
    for (const message of ready.messagesAfterSync) this.#sinks.send(message);
    this.node.saved(ready);
  }

  /**
   * Power fails. Of the Readys in flight, `whole` reached the disk, and some entries of the next.
   */
  crash({ whole, entriesOfNext }: { whole: number; entriesOfNext: number }): void {
    for (let i = 0; i < whole && i < this.#saving.length; i++) {
      this.#write(this.#saving[i]!, this.#saving[i]!.entries.length);
    }
    const next = this.#saving[whole];
    if (next !== undefined && entriesOfNext > 0 && next.snapshot === undefined) {
      this.disk.append(next.entries.slice(0, entriesOfNext));
    }
    this.restart();
  }

  apply(): void {
    const next = this.#applying.shift() ?? [];
    if ("metadata" in next) this.#install(next);
    else for (const entry of next) this.#applyEntry(entry);
    this.node.applied(this.applied);
    this.node.unload(this.#loadedBytesMax);
  }

  /** The disk gives the entries that were asked for. */
  load(): void {
    if (this.#readFrom === this.#wantedFrom) return;
    this.#readFrom = this.#wantedFrom;
    this.node.loaded();
  }

  /** Takes, saves and applies one Ready at once. */
  handleReady(): Ready {
    const ready = this.take();
    this.save();
    while (this.hasToApply) this.apply();
    return ready;
  }

  /** Makes a checkpoint of the application and forgets the log but for `kept` entries before it. */
  compact(kept: number): void {
    const { disk } = this;
    // The disk has a snapshot that the application has yet to take over.
    if (this.applied < disk.applied) return;
    disk.checkpoint = [...this.state];
    disk.confState = this.confState;
    disk.applied = this.applied;
    disk.compact(this.applied - kept);
    this.node.compact(this.applied - kept);
  }

  /** Forgets, in memory alone, what every other member holds: a leader does so. */
  trim(): void {
    this.node.compact(Math.min(this.applied, this.node.matchedByAll));
  }

  snapshot(): Snapshot | undefined {
    const term = this.node.termAt(this.applied);
    if (term === undefined || this.applied === 0) return undefined;
    return {
      metadata: { index: this.applied, term, confState: this.confState },
      data: encodeState(this.state),
    };
  }

  /** With a bound, what is committed is read without its data. */
  #entriesAtStart(): Pick<RawNodeOptions, "entries" | "unloadedTo"> {
    const { applied, entries, hardState } = this.disk;
    if (this.#loadedBytesMax === Number.POSITIVE_INFINITY) return { entries: entries.slice() };
    const data = new Uint8Array(0);
    const unloadedTo = Math.max(applied, hardState.commit);
    const read = entries.map((entry) =>
      entry.index <= unloadedTo && entry.type === EntryType.Normal ? { ...entry, data } : entry,
    );
    return { entries: read, unloadedTo };
  }

  #read(low: LogIndex): readonly Entry[] | undefined {
    this.#wantedFrom = low;
    return this.#readFrom === low ? this.#entriesOnDisk(low) : undefined;
  }

  #readBacklog(low: LogIndex): readonly Entry[] {
    return this.#entriesOnDisk(low, Math.min(ENTRIES_READ, this.node.unloaded!.last + 1 - low));
  }

  #entriesOnDisk(low: LogIndex, count = ENTRIES_READ): readonly Entry[] {
    const slot = low - this.disk.compacted.index - 1;
    const entries = this.disk.entries.slice(slot, slot + count);
    const isAsked = entries.every(({ index, term }, i) => {
      return index === low + i && term === this.node.termAt(index);
    });
    assert(entries.length > 0 && isAsked, `the disk has other entries from ${low} on`);
    return entries;
  }

  #write(ready: Ready, entries: number): void {
    if (ready.snapshot !== undefined) this.disk.restore(ready.snapshot);
    this.disk.append(ready.entries.slice(0, entries));
    if (ready.hardState !== undefined) this.disk.hardState = ready.hardState;
  }

  #install(snapshot: Snapshot): void {
    this.state = [...decodeState(snapshot.data)];
    this.applied = snapshot.metadata.index;
    this.confState = snapshot.metadata.confState;
    this.node.installed(snapshot);
  }

  #applyEntry(entry: Entry): void {
    assert(entry.index === this.applied + 1, `applied ${entry.index} after ${this.applied}`);
    this.applied = entry.index;
    if (entry.type === EntryType.Normal) {
      if (entry.data.length > 0) this.state.push(decodeText(entry.data));
    } else {
      const change = decodeConfChange(entry.type, entry.data);
      assert(change !== undefined, `unreadable conf change at ${entry.index}`);
      this.confState = this.node.applyConfChange(change);
    }
    this.#sinks.applied?.(entry);
  }
}

/** Entries that are read from the disk at a time. */
const ENTRIES_READ = 3;

/** etcd's settings, but neither PreVote nor CheckQuorum unless a test asks for them. */
function defaultTuning(prng: Prng): Required<Omit<HostTuning, "log">> {
  return {
    electionTicks: 10,
    heartbeatTicks: 1,
    preVote: false,
    checkQuorum: false,
    messageBytesMax: 1 << 20,
    inflightMessagesMax: 512,
    inflightBytesMax: 0,
    entryOverheadBytes: 0,
    uncommittedBytesMax: 0,
    committedBytesMax: 1 << 20,
    disableForwarding: false,
    prng,
  };
}

/** Whoever changes what both sides own finds an error instead of a puzzle. */
function freeze(ready: Ready): Ready {
  for (const message of [...ready.messages, ...ready.messagesAfterSync]) {
    Object.freeze(message);
    Object.freeze(message.entries);
  }
  Object.freeze(ready.entries);
  Object.freeze(ready.committedEntries);
  return Object.freeze(ready);
}
