import {
  apiError,
  type etcdserverpb,
  type RawKeyValue,
  type RawPutResponse,
  type WriteConsumer,
} from "@kvorum/api";
import { asBuffer, assert, bytesToLatin1 } from "@kvorum/base";
import { emptyRevision } from "../key-index/found-revision.ts";
import type { KeyRange } from "../key-index/packed/key-tree.ts";
import { type ResponseBudget, responseBudget } from "../read/response-budget.ts";
import {
  encodeKeyValue,
  KeyValueReader,
  sizeOfKeyAlone,
  sizeOfKeyValue,
  writeKeyAlone,
  writeKeyValue,
} from "../record/key-value.ts";
import { storedBytes } from "../record/revision-key.ts";
import type { StoreState } from "../store-state.ts";
import type { Revision } from "../types.ts";
import { addKey } from "../usage/prefix-counts.ts";
import { PreviousRecords } from "./previous-records.ts";
import { RevisionEventList } from "./revision-event-list.ts";

/**
 * Step 10 of the write path: all changes of one main revision. Each change is visible to the reads
 * that follow within the transaction; `end` makes them the current revision and tells the watchers.
 * Nothing here is undone: whatever can be refused is refused before the first change.
 */
export class WriteTransaction {
  readonly #consumer: WriteConsumer;
  #budget: ResponseBudget | undefined;
  readonly #state: StoreState;
  readonly #main: number;
  readonly #keysBefore: number;
  readonly #sumRestarts: number;
  readonly #isWatched: boolean;
  /** Undefined while nobody watches, until the first pause. */
  #events: RevisionEventList | undefined;
  #sub = 0;

  constructor(state: StoreState, consumer: WriteConsumer = {}) {
    assert(state.pausedWrite === undefined, "a write begins only after the previous one has ended");
    this.#consumer = consumer;
    this.#state = state;
    this.#main = state.currentRevision + 1;
    this.#keysBefore = state.index.liveKeys;
    this.#sumRestarts = state.sum.restarts;
    state.sum.beginRevision();
    this.#isWatched = state.watchSink?.isWatched ?? false;
    if (this.#isWatched) this.#events = new RevisionEventList(state, { isWatched: true });
  }

  /** How many changes it has made so far. */
  get changes(): number {
    return this.#sub;
  }

  /** If false, nobody waits for the response, so no records are read for it. */
  get isAwaited(): boolean {
    return this.#consumer !== false;
  }

  /** The budget for the response's records. Created on demand, since most responses have none. */
  get budget(): ResponseBudget {
    this.#budget ??= responseBudget(this.#consumer || undefined);
    return this.#budget;
  }

  /** The revision that reads in the transaction see and report; one higher after any change. */
  get revision(): number {
    return this.#sub === 0 ? this.#main - 1 : this.#main;
  }

  /** Call it after `checkPut` has passed. The request's bytes are copied. */
  put(request: etcdserverpb.PutRequest): RawPutResponse {
    let { value, lease } = request;
    const old =
      request.prevKv && this.isAwaited
        ? new PreviousRecords(this.#state, this.budget).add(this.#find(request.key))
        : undefined;
    const prevKv = old?.prevKvs[0];
    if (request.ignoreValue || request.ignoreLease) {
      const previous = prevKv ?? this.#read(request.key);
      // An earlier delete up to "\0" in the same transaction may have removed the key that the
      // check saw. etcd crashes in that case; here the key counts as empty.
      if (previous === undefined) previousKv.read(EMPTY);
      else previousKv.read(previous);
      if (request.ignoreValue) value = previousKv.value();
      if (request.ignoreLease) lease = previousKv.lease;
    }
    this.#put(request.key, value, lease);
    const response = { kind: "put", revision: this.#main, prevKv } as const;
    return old?.unread === undefined ? response : { ...response, unread: old.unread };
  }

  /**
   * @param replaced gets the key's last revision
   * @returns false if the key does not exist
   */
  delete(key: string, replaced?: Revision[]): boolean {
    const { index } = this.#state;
    if (!index.find(key, this.revision, found)) return false;
    replaced?.push({ main: found.main, sub: found.sub });
    this.#deleted(key, index.tombstone(key, this.#main, this.#sub));
    return true;
  }

  /**
   * Deletes from the start of the range, and looks at no more than `keysMax` keys.
   * @param replaced gets the last revision of each deleted key
   * @returns where to go on, or undefined at the end
   */
  deleteSome(range: KeyRange, keysMax: number, replaced?: Revision[]): string | undefined {
    const at = { main: this.#main, firstSub: this.#sub, keysMax };
    return this.#state.index.tombstoneRange(range, at, found, (key, lease) => {
      replaced?.push({ main: found.main, sub: found.sub });
      this.#deleted(key, lease);
    });
  }

  /** Call it before other work runs. It hides the changes so far until `end`; see `SlicedWrite`. */
  pause(): void {
    const state = this.#state;
    if (state.watchSink !== undefined) {
      this.#events ??= new RevisionEventList(state, { isWatched: false });
      this.#events.pause();
    }
    // Without a change there is nothing to hide, and the request may still be refused.
    if (this.#sub === 0 || state.pausedWrite !== undefined) return;
    state.pausedWrite = { keysBefore: this.#keysBefore, waiters: [] };
    state.records.holdCommits();
  }

  /**
   * After the last change: does one step of the work that `end` needs.
   * @returns true if `end` may follow, in the same turn
   */
  prepareEnd(): boolean {
    return this.#sub === 0 || (this.#events?.prepare(this.#sub) ?? true);
  }

  end(): void {
    if (this.#sub === 0) return;
    const state = this.#state;
    const { watchSink, counters, sum, pausedWrite } = state;
    state.currentRevision = this.#main;
    if (sum.restarts !== this.#sumRestarts) this.#sumAgain();
    sum.endRevision();
    if (pausedWrite !== undefined) {
      state.pausedWrite = undefined;
      state.records.releaseCommits();
      for (const waiter of pausedWrite.waiters) waiter();
    }
    if (watchSink === undefined) return;
    counters.events += this.#sub;
    const revision = this.#events?.revision();
    if (revision === undefined) watchSink.passed(this.#main);
    else watchSink.notify(revision);
  }

  /** Sums the records again, for an owner that has restarted the sum just before `end`. */
  #sumAgain(): void {
    const { records, sum } = this.#state;
    sum.beginRevision();
    for (let sub = 0; sub < this.#sub; sub++) {
      const record = asBuffer(records.bufferedRecord(this.#main, sub)!);
      sum.add(record, 0, record.length);
    }
  }

  /**
   * Completes a deletion, once the index holds the tombstone at the next sub, and `found` the key's
   * last revision.
   */
  #deleted(key: string, lease: bigint): void {
    const { records, reader, leases, sum, prefixCounts } = this.#state;
    prefixCounts?.deleted(key, found);
    const main = this.#main;
    const sub = this.#sub++;
    const { bytes, start, end } = records.addRecord(main, sub, sizeOfKeyAlone(key), true);
    const keyStart = writeKeyAlone(key, bytes, start);
    sum.add(bytes, start, end);
    // This also drops the key's `LiveEntry`, whose row may be reused for another key.
    reader.latest.remove(bytes, keyStart, end);
    if (lease !== 0n) leases.detach({ key, lease });
    if (this.#isWatched) this.#events!.addDeletion(key, sub);
  }

  #put(key: Uint8Array, value: Uint8Array, lease: bigint): void {
    const { index, records, reader, leases, counters, slab, sum, prefixCounts } = this.#state;
    const main = this.#main;
    const sub = this.#sub++;
    // ignore_lease may carry over a lease that is gone: the record names it, nothing is attached.
    const attached = lease !== 0n && leases.has(lease) ? lease : 0n;
    const known = reader.latest.seek(key);
    const counts = prefixCounts?.removeReplaced(key, known);
    const outcome =
      known !== undefined
        ? index.putLive(known, main, sub, attached)
        : index.put(bytesToLatin1(key), main, sub, attached);
    const { created, version, previousLease } = outcome;
    const fields = { key, createRevision: created, modRevision: main, version, value, lease };
    const location = records.addRecord(main, sub, sizeOfKeyValue(fields), false);
    writeKeyValue(fields, location.bytes, location.start);
    if (counts !== undefined) addKey(counts, storedBytes(location.end - location.start, false));
    sum.add(location.bytes, location.start, location.end);
    reader.latest.putSought(key, location, outcome.entry);
    counters.puts++;
    counters.putBytes += key.length + value.length;
    if (attached === 0n && previousLease === 0n && !this.#isWatched) return;
    const text = bytesToLatin1(key);
    if (attached !== 0n) leases.attach({ key: text, lease: attached, previous: previousLease });
    else if (previousLease !== 0n) leases.detach({ key: text, lease: previousLease });
    if (!this.#isWatched) return;
    const isCreate = created === main;
    const kv = encodeKeyValue(fields, slab);
    this.#events!.add({ type: "put", key: text, revision: { main, sub }, kv, isCreate });
  }

  /** The key's newest revision, or none. */
  #find(key: Uint8Array): readonly Revision[] {
    const isFound = this.#state.index.find(bytesToLatin1(key), this.revision, found);
    return isFound ? [{ main: found.main, sub: found.sub }] : [];
  }

  #read(key: Uint8Array): RawKeyValue | undefined {
    const [newest] = this.#find(key);
    return newest && this.#state.reader.readOnce(newest.main, newest.sub);
  }
}

/**
 * Checks a put's preconditions against the state before its transaction.
 * @throws ApiError leaseNotFound | keyNotFound
 */
export function checkPut(state: StoreState, request: etcdserverpb.PutRequest): void {
  if (request.lease !== 0n && !state.leases.has(request.lease)) throw apiError("leaseNotFound");
  if (request.ignoreValue || request.ignoreLease) {
    if (!state.index.isLive(bytesToLatin1(request.key))) throw apiError("keyNotFound");
  }
}

const EMPTY = Buffer.alloc(0);
const previousKv = new KeyValueReader();
const found = emptyRevision();
