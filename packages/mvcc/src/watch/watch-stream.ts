import { apiErrorText, etcdserverpb } from "@kvorum/api";
import { bytesToLatin1, latin1ToBytes, type MainRevision, type Timer } from "@kvorum/base";
import { CohortSet } from "./cohort-set.ts";
import type { Batch } from "./delivery/batch.ts";
import { DeliveryQueue } from "./delivery/delivery-queue.ts";
import { recipientsOf, singleRecipient } from "./delivery/recipients.ts";
import { type ControlResponse, encodeControlResponse, encodeIdField } from "./delivery/wire.ts";
import { watchLimits } from "./limits.ts";
import type { WatchOutput } from "./output.ts";
import { responseKind } from "./selector.ts";
import type { WatchCore } from "./watch-core.ts";
import type { Cohort, HubStream, Watcher } from "./watcher.ts";

/** The id of responses that belong to no watcher: refusals and progress of the whole stream. */
const INVALID_ID_FIELD = encodeIdField(-1n);
const { NOPUT, NODELETE } = etcdserverpb.WatchCreateRequest_FilterType;

type RunningWatch = Pick<etcdserverpb.WatchCreateRequest, "watchId" | "key" | "rangeEnd">;

export interface WatchStreamOptions {
  readonly output: WatchOutput;
  /** Streams whose outputs share a connection name the same object here. */
  readonly group?: object;
  /** Responses at least this long are split for watchers that asked for it; bytes. */
  readonly fragmentBytes: number;
  /** Period of progress notifications in ms, jitter included. */
  readonly progressIntervalMs: number;
  /** If absent, every watcher is admitted. */
  readonly account?: WatchAccount | undefined;
}

/** Admits and counts the watchers of a stream's client. */
export interface WatchAccount {
  /** @returns why a new watcher of this size is refused, or undefined if it is admitted */
  refusalOf(bytes: number): string | undefined;
  /** A watch that a compaction has ended keeps its bytes until the client cancels it. */
  add(change: { readonly watches: number; readonly bytes: number }): void;
}

/**
 * The state of one watch stream: its watchers by id, their queued events, and backpressure from the
 * output. Made by `WatchHub.openStream`. It responds to a request before the call returns.
 *
 * A blocked stream keeps a bounded queue. Past the bound its watchers fall behind: the queue is
 * dropped, each watcher records its next revision, and they read past events once the output has
 * drained.
 */
export class WatchStream implements HubStream {
  readonly #core: WatchCore;
  readonly #options: WatchStreamOptions;
  readonly #queue: DeliveryQueue;
  readonly #watchers = new Map<bigint, Watcher>();
  readonly #cohorts = new CohortSet();
  /** In the order in which they are served. */
  readonly #lagging = new Set<Watcher>();
  readonly group: object;
  isDirty = false;
  #nextId = 0n;
  /** An upper bound on the watchers' start revisions. The watcher that set it may be gone. */
  #startRevisionMax = 0;
  #isBlocked = false;
  #isClosed = false;
  #awaitsSettling = false;
  /** Progress was asked for while events were queued. */
  #owesProgress = false;
  #progressTimer: Timer | undefined;
  /** The watchers that the current progress tick has yet to reach. Resumes after `drained`. */
  #untold: Iterator<Watcher, undefined> | undefined;

  constructor(core: WatchCore, options: WatchStreamOptions) {
    this.#core = core;
    this.#options = options;
    this.group = options.group ?? this;
    this.#queue = new DeliveryQueue(core.counters);
  }

  /**
   * Sends a created response. A refusal is also marked canceled, and has id -1.
   * @param options.denied why the client may not watch these keys: the refusal's cancel_reason
   */
  create(
    request: etcdserverpb.WatchCreateRequest,
    options?: { readonly denied?: string | undefined },
  ): void {
    if (this.#isClosed) return;
    const asked = readCreateRequest(request, {
      denied:
        options?.denied ??
        this.#options.account?.refusalOf(watcherBytesOf(request.key, request.rangeEnd)),
      isTaken: (id) => this.#watchers.has(id),
    });
    if ("cancelReason" in asked) {
      this.#respond({ idField: INVALID_ID_FIELD, created: true, canceled: true, ...asked });
      return;
    }
    this.#core.onCreate();
    const watcher = this.#register(request, asked);
    this.#respond({ idField: watcher.idField, created: true });
    if (!this.#isClosed) this.place(watcher);
  }

  /**
   * Sends a canceled response; a no-op for an unknown id.
   * @param options.denied why the client may no longer watch these keys: the cancel_reason
   */
  cancel(id: bigint, options?: { readonly denied: string }): void {
    // The output may close the stream at any write, and with it forget its watchers.
    if (this.#watchers.has(id)) this.flush();
    const watcher = this.#watchers.get(id);
    if (watcher === undefined) return;
    // What is still queued must not follow the canceled response.
    if (!this.#queue.isEmpty) this.#fallBehind();
    this.#watchers.delete(id);
    this.#forget(watcher);
    const response = { idField: watcher.idField, canceled: true };
    if (options === undefined) this.#respond(response);
    // The header has no revision: a client that resumed from it would skip the events not yet sent.
    else this.#write({ header: this.#core.header(0), ...response, cancelReason: options.denied });
  }

  /** The running watches that `isChosen` picks, with their keys as a create request has them. */
  watchesWhere(isChosen: (watch: RunningWatch) => boolean): RunningWatch[] {
    const chosen: RunningWatch[] = [];
    for (const { id, kind, state } of this.#watchers.values()) {
      if (state === "compacted") continue;
      const { key, end } = kind.selector;
      const rangeEnd = latin1ToBytes(end === "" ? "\0" : (end ?? ""));
      const watch = { watchId: id, key: latin1ToBytes(key), rangeEnd };
      if (isChosen(watch)) chosen.push(watch);
    }
    return chosen;
  }

  /**
   * Sends a progress response if the stream has watchers and all are up to date. Otherwise nothing
   * is sent, and the client asks again. Queued events go first.
   */
  requestProgress(): void {
    this.flush();
    this.#owesProgress = !this.#queue.isEmpty;
    if (this.#watchers.size === 0 || this.#owesProgress) return;
    if (this.#areAllCurrent()) this.#respond({ idField: INVALID_ID_FIELD });
  }

  /**
   * Whether the stream has few enough watchers to keep up with the writes. With many, one event
   * loop turn can't send all that the writes produce, and trying would only delay the writes.
   */
  get canKeepPace(): boolean {
    return this.#watchers.size <= watchLimits.pacedWatchersMax;
  }

  /** The first key of each watcher, one character per byte. */
  *watchedKeys(): Generator<string, void, void> {
    for (const { kind } of this.#watchers.values()) yield kind.selector.key;
  }

  /** Call it when the output accepts data again. Sending resumes in the next turn. */
  drained(): void {
    if (this.#isClosed) return;
    this.#isBlocked = false;
    if (!this.#queue.isEmpty) this.#core.flushSoon(this);
    if (this.canCatchUp) this.#core.catchUpSoon(this);
    if (this.#untold !== undefined) this.#core.clock.soon(() => this.#notifyProgress());
  }

  /** Ends all watchers without a response; idempotent. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#queue.close();
    this.#progressTimer?.clear();
    for (const watcher of this.#watchers.values()) this.#forget(watcher);
    this.#watchers.clear();
    this.#core.streams.delete(this);
    this.#core.bursts.delete(this);
    this.#core.counters.streams--;
  }

  // What follows is `HubStream`: called by the hub and the catch-up only.

  get canCatchUp(): boolean {
    const isReady = !this.#isClosed && !this.#isBlocked && !this.#queue.isFull;
    return isReady && this.#lagging.size > 0;
  }

  get isCongested(): boolean {
    return this.#options.output.isCongested === true;
  }

  get lagging(): Iterable<Watcher> {
    return this.#lagging;
  }

  deliver(cohort: Cohort, batch: Batch): void {
    if (this.#queue.isEmpty && !this.#isBlocked) this.#core.flushSoon(this);
    cohort.recipients ??= recipientsOf(cohort);
    if (this.#isBlocked && this.#queue.isLong) batch.makeLasting();
    this.#queue.push(cohort.recipients, batch);
    if (this.#queue.isFull && !this.#awaitsSettling) {
      this.#awaitsSettling = true;
      this.#core.onOverfull(this);
    }
  }

  postpone(cohort: Cohort, main: MainRevision): void {
    this.#cohorts.takeOut(cohort);
    for (const watcher of cohort.watchers) this.#lag(watcher, main);
    if (this.canCatchUp) this.#core.catchUpSoon(this);
  }

  settle(): void {
    this.#awaitsSettling = false;
    this.flush();
    if (this.#queue.isOverfull) this.#fallBehind();
    if (!this.#queue.isFull) return;
    const { bursts, counters } = this.#core;
    bursts.add(this);
    for (const oldest of bursts) {
      if (counters.pendingBytes <= watchLimits.burstBytesMax) break;
      oldest.dropBurst();
    }
  }

  dropBurst(): void {
    this.#core.bursts.delete(this);
    if (this.#queue.isFull) this.#fallBehind();
  }

  flush(): void {
    if (this.#isBlocked || this.#isClosed || this.#queue.isEmpty) return;
    const { output, fragmentBytes } = this.#options;
    const { chunk } = this.#core;
    const isOpen = this.#queue.flush({ output, chunk, fragmentBytes });
    this.#core.bursts.delete(this);
    if (this.#queue.isFull) this.#core.bursts.add(this);
    if (!isOpen) this.#isBlocked = true;
    // The catch-up drops a stream whose queue is full, and an open output sends no `drained`.
    else if (this.canCatchUp) this.#core.catchUpSoon(this);
    if (!this.#owesProgress || !this.#queue.isEmpty) return;
    this.#owesProgress = false;
    // Deferred, since a revision may be in mid-dispatch.
    this.#core.clock.soon(() => this.requestProgress());
  }

  advance(watcher: Watcher, batch: Batch | undefined, next: MainRevision): void {
    this.#lagging.delete(watcher);
    watcher.next = next;
    if (batch !== undefined) this.#deliverTo(watcher, batch);
    if (next > this.#core.source.currentRevision) {
      this.#core.counters.slowWatchers--;
      watcher.state = "closed";
      this.place(watcher);
    } else {
      this.#lagging.add(watcher);
    }
  }

  compact(watcher: Watcher, compactRevision: MainRevision): void {
    this.flush();
    if (!this.#queue.isEmpty) return;
    this.#lagging.delete(watcher);
    this.#core.counters.slowWatchers--;
    watcher.state = "compacted";
    this.#options.account?.add({ watches: -1, bytes: 0 });
    const { idField } = watcher;
    const header = this.#core.header(0);
    this.#write({ header, idField, canceled: true, compactRevision });
  }

  place(watcher: Watcher): void {
    const current = this.#core.source.currentRevision;
    if (watcher.next === 0 || watcher.next === current + 1) {
      this.join(watcher);
    } else if (watcher.next > current) {
      watcher.state = "future";
      this.#core.future.add(watcher);
    } else {
      this.#lag(watcher, watcher.next);
      if (this.canCatchUp) this.#core.catchUpSoon(this);
    }
  }

  join(watcher: Watcher): void {
    watcher.state = "synced";
    this.#cohorts.join(watcher);
  }

  desync(next: MainRevision): void {
    for (const watcher of this.#cohorts.dissolve()) {
      watcher.state = "closed";
      watcher.next = next;
      this.place(watcher);
    }
  }

  #register(request: etcdserverpb.WatchCreateRequest, range: WatchedRange): Watcher {
    const core = this.#core;
    const id = this.#chooseId(request.watchId);
    const selector = core.index.acquire(range.key, range.end);
    const watcher: Watcher = {
      id,
      idField: encodeIdField(id),
      stream: this,
      kind: responseKind(selector, {
        noPut: request.filters.includes(NOPUT),
        noDelete: request.filters.includes(NODELETE),
        prevKv: request.prevKv,
      }),
      fragment: request.fragment,
      progressNotify: request.progressNotify,
      startRevision: request.startRevision,
      state: "closed",
      next: request.startRevision,
      scansUntil: 0,
      cohort: undefined,
      slot: 0,
      quiet: true,
    };
    this.#watchers.set(id, watcher);
    this.#startRevisionMax = Math.max(this.#startRevisionMax, watcher.startRevision);
    core.counters.watchers++;
    this.#options.account?.add({ watches: 1, bytes: watcherBytesOf(selector.key, selector.end) });
    if (watcher.progressNotify) this.#startProgressTimer();
    return watcher;
  }

  #chooseId(asked: bigint): bigint {
    if (asked !== 0n) return asked;
    while (this.#watchers.has(this.#nextId)) this.#nextId++;
    return this.#nextId++;
  }

  #lag(watcher: Watcher, next: MainRevision): void {
    if (watcher.state === "synced") this.#cohorts.leave(watcher);
    if (watcher.state !== "lagging") this.#core.counters.slowWatchers++;
    watcher.state = "lagging";
    watcher.next = next;
    this.#lagging.add(watcher);
  }

  #forget(watcher: Watcher): void {
    if (watcher.state === "synced") this.#cohorts.leave(watcher);
    if (watcher.state === "future") this.#core.future.delete(watcher);
    if (this.#lagging.delete(watcher)) this.#core.counters.slowWatchers--;
    const watches = watcher.state === "compacted" ? 0 : -1;
    watcher.state = "closed";
    const { key, end } = watcher.kind.selector;
    this.#options.account?.add({ watches, bytes: -watcherBytesOf(key, end) });
    this.#core.index.release(watcher.kind.selector);
    this.#core.counters.watchers--;
  }

  /** Drops the queue. Watchers that miss events have to read them from the store. */
  #fallBehind(): void {
    const missing = new Map<Watcher, MainRevision>();
    for (const { recipients, sent, batch } of this.#queue.takeAll()) {
      for (let i = sent; i < recipients.count; i++) {
        const watcher = recipients.watchers[i]!;
        if (!missing.has(watcher)) missing.set(watcher, batch.from);
      }
    }
    for (const [watcher, next] of missing) this.#lag(watcher, next);
    if (this.canCatchUp) this.#core.catchUpSoon(this);
  }

  #deliverTo(watcher: Watcher, batch: Batch): void {
    if (this.#queue.extend(watcher, batch)) return;
    if (this.#queue.isEmpty && !this.#isBlocked) this.#core.flushSoon(this);
    this.#queue.push(singleRecipient(watcher), batch);
  }

  /** Each of thousands of watchers may ask for progress, so this rarely looks at them. */
  #areAllCurrent(): boolean {
    if (this.#cohorts.size < this.#watchers.size) return false;
    const current = this.#core.source.currentRevision;
    if (this.#startRevisionMax <= current) return true;
    this.#startRevisionMax = 0;
    for (const { startRevision } of this.#watchers.values()) {
      this.#startRevisionMax = Math.max(this.#startRevisionMax, startRevision);
    }
    return this.#startRevisionMax <= current;
  }

  #isCurrent(watcher: Watcher): boolean {
    const current = this.#core.source.currentRevision;
    return watcher.state === "synced" && current >= watcher.startRevision;
  }

  /** Sends a response without events at the current revision, after flushing the queue. */
  #respond(response: Omit<ControlResponse, "header">): void {
    this.flush();
    const header = this.#core.header(this.#core.source.currentRevision);
    this.#write({ header, ...response });
  }

  #write(response: ControlResponse): void {
    if (!this.#options.output.write([encodeControlResponse(response)])) this.#isBlocked = true;
  }

  #startProgressTimer(): void {
    this.#progressTimer ??= this.#core.clock.every(this.#options.progressIntervalMs, () => {
      this.#untold ??= this.#watchers.values();
      this.#notifyProgress();
    });
  }

  /** Sends progress to each watcher that asked for it and got nothing since the last tick. */
  #notifyProgress(): void {
    this.flush();
    while (this.#untold !== undefined && this.#queue.isEmpty && !this.#isBlocked) {
      const { value: watcher } = this.#untold.next();
      if (watcher === undefined) this.#untold = undefined;
      if (!watcher?.progressNotify) continue;
      const isQuiet = watcher.quiet;
      watcher.quiet = true;
      if (isQuiet && this.#isCurrent(watcher)) this.#respond({ idField: watcher.idField });
    }
  }
}

function watcherBytesOf(key: string | Uint8Array, end: string | Uint8Array | undefined): number {
  return watchLimits.watcherBytes + key.length + (end?.length ?? 0);
}

/** The keys of a watch, one character a byte. */
interface WatchedRange {
  readonly key: string;
  /** undefined: the single key; "": every key from `key` on; else exclusive. */
  readonly end: string | undefined;
}

/** Texts of etcd's server/storage/mvcc/watcher.go. */
const EMPTY_RANGE = "mvcc: watcher range is empty";
const DUPLICATE_ID = "mvcc: duplicate watch ID provided on the WatchStream";

/**
 * Returns the range that a create request asks for, or the cancel_reason of its refusal. The checks
 * run in etcd's order. An empty key stands for the smallest one, "\0".
 */
function readCreateRequest(
  request: etcdserverpb.WatchCreateRequest,
  context: {
    /** Why the client may not watch this. */
    readonly denied: string | undefined;
    readonly isTaken: (id: bigint) => boolean;
  },
): WatchedRange | { readonly cancelReason: string } {
  const key = request.key.length === 0 ? "\0" : bytesToLatin1(request.key);
  const end = rangeEnd(request.rangeEnd);
  if (request.startRevision < 0) return { cancelReason: apiErrorText("compacted") };
  if (context.denied !== undefined) return { cancelReason: context.denied };
  const isEmpty = end !== undefined && end !== "" && key >= end;
  if (isEmpty) return { cancelReason: EMPTY_RANGE };
  const isDuplicate = request.watchId !== 0n && context.isTaken(request.watchId);
  return isDuplicate ? { cancelReason: DUPLICATE_ID } : { key, end };
}

function rangeEnd(bytes: Uint8Array): string | undefined {
  if (bytes.length === 0) return undefined;
  return bytes.length === 1 && bytes[0] === 0 ? "" : bytesToLatin1(bytes);
}
