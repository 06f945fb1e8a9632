import {
  apiError,
  type etcdserverpb,
  type RawDeleteRangeResponse,
  type RawKeyValue,
  type RawPutResponse,
  type WriteConsumer,
} from "@kvorum/api";
import { bytesToLatin1 } from "@kvorum/base";
import { extendCrc32c } from "@kvorum/base/checksum";
import { DeleteEvent } from "../history/delete-event.js";
import { emptyRevision } from "../key-index/found-revision.js";
import { limits } from "../limits.js";
import { prefetchRevisions } from "../read/prefetch.js";
import {
  chargeBudget,
  fitsReplyBudget,
  type ReplyBudget,
  replyBudget,
} from "../read/reply-budget.js";
import { UnreadRecords } from "../read/unread-records.js";
import {
  encodeKeyValue,
  KeyValueReader,
  sizeOfKeyAlone,
  sizeOfKeyValue,
  writeKeyAlone,
  writeKeyValue,
} from "../record/key-value.js";
import { type StoreState, toKeyRange } from "../store-state.js";
import type { Revision, StoreEvent } from "../types.js";

/**
 * Step 10 of the write path: all changes of one main revision. Each change is visible to the reads
 * that follow within the transaction; `end` makes them the current revision and tells the watchers.
 * Nothing here is undone: whatever can be refused is refused before the first change.
 */
export class WriteTransaction {
  readonly #consumer: WriteConsumer;
  #budget: ReplyBudget | undefined;
  readonly #state: StoreState;
  readonly #main: number;
  readonly #isWatched: boolean;
  /** Undefined while nobody watches. */
  #events: StoreEvent[] | undefined;
  #isPartial = false;
  #sub = 0;
  #deletedKeyBytes = 0;

  constructor(state: StoreState, consumer: WriteConsumer = {}) {
    this.#consumer = consumer;
    this.#state = state;
    this.#main = state.currentRevision + 1;
    this.#isWatched = state.watchSink?.isWatched ?? false;
  }

  /** If false, nobody waits for the reply, so no records are read for it. */
  get isAnswered(): boolean {
    return this.#consumer !== false;
  }

  /** The budget for the reply's records. Created on demand, since most replies have none. */
  get budget(): ReplyBudget {
    this.#budget ??= replyBudget(this.#consumer || undefined);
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
      request.prevKv && this.isAnswered
        ? readPrevious(this.#state, this.#find(request.key), this.budget)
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

  deleteRange(request: etcdserverpb.DeleteRangeRequest): RawDeleteRangeResponse {
    const { index, counters } = this.#state;
    counters.deletes++;
    const previous: Revision[] = [];
    const subBefore = this.#sub;
    const notePrevious = (): void => {
      if (request.prevKv && this.isAnswered) previous.push({ main: found.main, sub: found.sub });
    };
    if (request.rangeEnd.length === 0) {
      const key = bytesToLatin1(request.key);
      if (index.find(key, this.revision, found)) {
        notePrevious();
        this.#deleted(key, index.tombstone(key, this.#main, this.#sub));
      }
    } else {
      const range = toKeyRange(request.key, request.rangeEnd);
      const at = { main: this.#main, firstSub: this.#sub };
      index.tombstoneRange(range, at, found, (key, lease) => {
        notePrevious();
        this.#deleted(key, lease);
      });
    }
    const deleted = this.#sub - subBefore;
    const { prevKvs, unread } = readPrevious(this.#state, previous, this.budget);
    const response = { kind: "deleteRange", revision: this.revision, deleted, prevKvs } as const;
    return unread === undefined ? response : { ...response, unread };
  }

  /** Deletes a key that exists. */
  delete(key: string): void {
    this.#state.counters.deletes++;
    this.#deleted(key, this.#state.index.tombstone(key, this.#main, this.#sub));
  }

  end(): void {
    if (this.#sub === 0) return;
    const { watchSink, counters } = this.#state;
    this.#state.currentRevision = this.#main;
    if (watchSink === undefined) return;
    counters.events += this.#sub;
    if (this.#events === undefined) watchSink.passed(this.#main);
    else {
      const revision = { main: this.#main, events: this.#events };
      watchSink.notify(this.#isPartial ? { ...revision, isPartial: true } : revision);
    }
  }

  /** Completes a deletion, once the index holds the tombstone at the next sub. */
  #deleted(key: string, lease: bigint): void {
    const { records, reader, leases, watchSink, sum } = this.#state;
    const main = this.#main;
    const sub = this.#sub++;
    const { bytes, start, end } = records.addRecord(main, sub, sizeOfKeyAlone(key), true);
    const keyStart = writeKeyAlone(key, bytes, start);
    sum.value = extendCrc32c(bytes, sum.value, start, end);
    // This also drops the key's `LiveEntry`, whose row may be reused for another key.
    reader.latest.remove(bytes, keyStart, end);
    if (lease !== 0n) leases.detach({ key, lease });
    if (!this.#isWatched) return;
    this.#deletedKeyBytes += key.length;
    const isShort =
      sub < limits.wholeRevisionEventsMax &&
      this.#deletedKeyBytes <= limits.wholeRevisionKeyBytesMax;
    if (isShort || watchSink!.wants(key)) this.#note(new DeleteEvent(key, main, sub));
    else this.#isPartial = true;
  }

  #put(key: Uint8Array, value: Uint8Array, lease: bigint): void {
    const { index, records, reader, leases, counters, slab, sum } = this.#state;
    const main = this.#main;
    const sub = this.#sub++;
    // ignore_lease may carry over a lease that is gone: the record names it, nothing is attached.
    const attached = lease !== 0n && leases.has(lease) ? lease : 0n;
    const known = reader.latest.seek(key);
    const outcome =
      known !== undefined
        ? index.putLive(known, main, sub, attached)
        : index.put(bytesToLatin1(key), main, sub, attached);
    const { created, version, previousLease } = outcome;
    const fields = { key, createRevision: created, modRevision: main, version, value, lease };
    const location = records.addRecord(main, sub, sizeOfKeyValue(fields), false);
    writeKeyValue(fields, location.bytes, location.start);
    sum.value = extendCrc32c(location.bytes, sum.value, location.start, location.end);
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
    this.#note({ type: "put", key: text, revision: { main, sub }, kv, isCreate });
  }

  /** Most revisions have one event, and an array created with it wastes no spare capacity. */
  #note(event: StoreEvent): void {
    if (this.#events === undefined) this.#events = [event];
    else this.#events.push(event);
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

/** The old records of a deletion or a put, for `prev_kv`. */
interface PreviousRecords {
  readonly prevKvs: readonly RawKeyValue[];
  readonly unread?: UnreadRecords;
}

/**
 * Reads as many previous records as the reply's budget allows, in groups and without caching them.
 * The remainder is listed as unread.
 * @throws as `RecordReader.read`
 */
function readPrevious(
  state: StoreState,
  revisions: readonly Revision[],
  budget: ReplyBudget,
): PreviousRecords {
  const prevKvs: RawKeyValue[] = [];
  let i = 0;
  for (; i < revisions.length; i++) {
    const { main, sub } = revisions[i]!;
    if (!fitsReplyBudget(state, budget, main, sub)) break;
    if (i % limits.readAheadRecords === 0 && state.records.isCold) {
      prefetchRevisions(state, revisions.slice(i, i + limits.readAheadRecords));
    }
    const record = state.reader.readOnce(main, sub);
    chargeBudget(budget, record.length);
    prevKvs.push(record);
  }
  if (i === revisions.length) return { prevKvs };
  const unread = new UnreadRecords(state, state.currentRevision, budget);
  for (const { main, sub } of revisions.slice(i)) unread.add(main, sub);
  return { prevKvs, unread };
}
