import type { etcdserverpb } from "@kvorum/api";
import { Fifo, lastingCopy } from "@kvorum/base";
import { warnOfMisuse } from "@kvorum/base/node";
import type { ClientError } from "../client-error.ts";
import type { KeyPrefix } from "../kv/key-prefix.ts";
import { limits } from "../limits.ts";
import type { KeyValue, WatchResponse } from "../responses.ts";
import { listenForAbort, stopListening } from "../transport/listen-for-abort.ts";
import { type Change, changesOf } from "./change.ts";

/** What a watcher asks of the hub that feeds it. */
export interface WatcherHost {
  /** The consumer wants no more. */
  remove(watcher: Watcher): void;
  /** The backlog has been read, so the watcher may resume where it was taken off the stream. */
  drained(watcher: Watcher): void;
  requestProgress(): void;
}

export interface WatcherOptions {
  readonly request: etcdserverpb.WatchCreateRequest;
  /** The namespace of its keys. */
  readonly keys: KeyPrefix;
  readonly signal: AbortSignal | undefined;
}

/**
 * One watch, as an async iterable of responses. Each response holds the events of one or more whole
 * revisions. Events arrive in order and are never repeated or skipped, even across reconnections.
 *
 * Iterating throws the ClientError that ended the watch. If the start revision was compacted, the
 * error has `compactRevision`. If the cluster's history has changed, as by a restore, its `refusal`
 * is "historyChanged": read the keys again, and start a new watch.
 *
 * To end the watch, leave the loop, call `cancel` or abort its signal.
 *
 * A watcher has one reader. A second iterator takes the place of one that waits, with a warning, and
 * the first may never end. To wait with a time-out, keep the pending `next()`: a read that was given
 * up still takes a response.
 */
export class Watcher implements AsyncIterable<WatchResponse> {
  /** @internal For the hub: what to ask for, with `startRevision` moved on by every response. */
  readonly request: etcdserverpb.WatchCreateRequest;
  /** @internal For the hub: which one has it. */
  host: WatcherHost;
  readonly #keys: KeyPrefix;
  readonly #signal: AbortSignal | undefined;
  readonly #onAbort = () => this.cancel();
  readonly #queue = new Fifo<WatchResponse>();
  #queuedBytes = 0;
  #isCancelled = false;
  #waiting: Read | undefined;
  /** The last read that a newer one has replaced; it ends with the watch. */
  #replaced: Read | undefined;
  #end: { readonly error: ClientError | undefined } | undefined;

  /** @internal */
  constructor({ request, keys, signal }: WatcherOptions, host: WatcherHost) {
    this.request = request;
    this.host = host;
    this.#keys = keys;
    this.#signal = signal;
    listenForAbort(signal, this.#onAbort);
  }

  get isEnded(): boolean {
    return this.#end !== undefined;
  }

  /** Ends the watch; what was received and not read is dropped. */
  cancel(): void {
    this.#isCancelled = true;
    if (this.#end !== undefined) return;
    this.#queue.takeAll();
    this.#queuedBytes = 0;
    this.fail(undefined);
    this.host.remove(this);
  }

  /** Asks the server for a progress notification, which comes as a response without events. */
  requestProgress(): void {
    this.host.requestProgress();
  }

  /** Yields the changes one by one, for callers that need only the events of each response. */
  async *changes(): AsyncGenerator<Change, void, undefined> {
    for await (const { events } of this) {
      for (const change of changesOf(events)) {
        if (this.#isCancelled) return;
        yield change;
      }
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.cancel();
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<WatchResponse, void, undefined> {
    try {
      for (let step = await this.#next(); step !== undefined; step = await this.#next()) yield step;
    } finally {
      this.cancel();
    }
  }

  /** @internal For the hub: the queue of unread responses is full, so stop the stream for this watcher. */
  get isFull(): boolean {
    return this.#queuedBytes >= limits.watchQueueBytesMax;
  }

  /** @internal For the hub. */
  push(response: WatchResponse): void {
    if (this.#end !== undefined) return;
    for (const { kv, prevKv } of response.events) this.#keys.strip([kv, prevKv]);
    if (this.#waiting === undefined) {
      const bytes = bytesOf(response);
      const isBackedUp = this.#queue.length >= limits.watchQueueUncopiedMax;
      if (isBackedUp && bytes < limits.watchCopiedBytesMax) copyOutOfBuffer(response);
      this.#queue.push(response);
      this.#queuedBytes += bytes;
      return;
    }
    this.#waiting.resolve(response);
    this.#waiting = undefined;
  }

  /** @internal For the hub: ends the watch once all that was received has been read. */
  fail(error: ClientError | undefined): void {
    if (this.#end !== undefined) return;
    this.#end = { error };
    stopListening(this.#signal, this.#onAbort);
    for (const read of [this.#waiting, this.#replaced]) {
      if (error === undefined) read?.resolve(undefined);
      else read?.reject(error);
    }
    this.#waiting = undefined;
    this.#replaced = undefined;
  }

  #next(): Promise<Step> {
    const response = this.#queue.shift();
    if (response !== undefined) {
      this.#queuedBytes -= bytesOf(response);
      if (this.#queue.length === 0) this.host.drained(this);
      return Promise.resolve(response);
    }
    if (this.#end?.error !== undefined) return Promise.reject(this.#end.error);
    if (this.#end !== undefined) return Promise.resolve(undefined);
    // Only a warning: a program that races each read against a timeout has abandoned the earlier
    // one.
    if (this.#waiting !== undefined) warnOfMisuse(SECOND_READER);
    this.#replaced = this.#waiting ?? this.#replaced;
    return new Promise((resolve, reject) => {
      this.#waiting = { resolve, reject };
    });
  }
}

const SECOND_READER =
  "a watcher is read while an earlier read waits, so events may go to a read that nobody awaits: " +
  "give each loop its own watcher, and keep a pending next() across time-outs";

interface Read {
  resolve(result: Step): void;
  reject(error: ClientError): void;
}

function bytesOf({ events }: WatchResponse): number {
  let bytes = limits.watchResponseBytes + events.length * limits.watchEventBytes;
  for (const { kv, prevKv } of events) bytes += pairBytes(kv) + pairBytes(prevKv);
  return bytes;
}

function pairBytes(pair: KeyValue | undefined): number {
  return pair === undefined ? 0 : pair.key.length + pair.value.length;
}

/** Copies keys and values, which would otherwise pin their whole receive buffer. */
function copyOutOfBuffer({ events }: WatchResponse): void {
  for (const pair of events.flatMap(({ kv, prevKv }) => [kv, prevKv])) {
    if (pair === undefined) continue;
    pair.key = lastingCopy(pair.key);
    pair.value = lastingCopy(pair.value);
  }
}

/** Undefined at the end. */
type Step = WatchResponse | undefined;
