import { watchLimits } from "../limits.ts";
import type { FrameSpace, WatchCounters, WatchOutput } from "../output.ts";
import type { Recipients, Watcher } from "../watcher.ts";
import type { Batch } from "./batch.ts";
import { type Delivery, responseSize } from "./recipients.ts";
import { piecesOf, wholeResponses } from "./response-chunks.ts";
import { writeResponses } from "./write-responses.ts";

/** gRPC's message prefix: compressed flag and length. */
const PREFIX_BYTES = 5;

export interface FlushOptions {
  readonly output: WatchOutput;
  /** Scratch memory of `watchLimits.chunkBytes`. */
  readonly chunk: Uint8Array;
  /** Size from which a response is split for watchers that allow it. */
  readonly fragmentBytes: number;
}

/**
 * A stream's send queue. It holds references to shared batches and encodes responses only when it
 * hands them over, so a thousand watchers of one event cost one entry.
 */
export class DeliveryQueue {
  readonly #counters: WatchCounters;
  /** What is queued: `#batches[i]` for `#recipients[i]`, from `#head` on. */
  #recipients: Recipients[] = [];
  #batches: (Batch | undefined)[] = [];
  #head = 0;
  /** How many recipients at the head have been given their batch. */
  #sent = 0;
  #bytes = 0;
  #isClosed = false;
  /** Written by the last `#fill`. */
  #responses = 0;

  constructor(counters: WatchCounters) {
    this.#counters = counters;
  }

  get isEmpty(): boolean {
    return this.#head === this.#batches.length;
  }

  /** The queue is too long for its batches to stay in Node's buffer pool. */
  get isLong(): boolean {
    return this.#batches.length - this.#head >= watchLimits.uncopiedDeliveriesMax;
  }

  /** Backpressure: the queue has reached its bound in deliveries or bytes. */
  get isFull(): boolean {
    const count = this.#batches.length - this.#head;
    return count > watchLimits.deliveriesMax || this.#bytes > watchLimits.deliveryBytesMax;
  }

  /** The queue exceeds what a blocked stream may keep. As in etcd, a short burst is allowed. */
  get isOverfull(): boolean {
    const count = this.#batches.length - this.#head;
    const { burstDeliveriesMax, burstBytesMax } = watchLimits;
    return this.isFull && (count > burstDeliveriesMax || this.#bytes > burstBytesMax);
  }

  push(recipients: Recipients, batch: Batch): void {
    this.#recipients.push(recipients);
    this.#batches.push(batch);
    this.#bytes += batch.bodyLength;
    if (batch.queued++ === 0) this.#counters.pendingBytes += batch.bodyLength;
    this.#counters.pendingEvents += recipients.count * batch.count;
  }

  /** Adds a watcher to the newest delivery if that has the same content and form. */
  extend(watcher: Watcher, batch: Batch): boolean {
    const newest = this.#batches.length - 1;
    if (newest < 0 || this.#batches[newest] !== batch) return false;
    const last = this.#recipients[newest]!;
    const sameFormat =
      last.isOwn &&
      last.idLength === watcher.idField.length &&
      last.fragment === watcher.fragment &&
      last.progressNotify === watcher.progressNotify;
    if (!sameFormat) return false;
    last.watchers.push(watcher);
    last.count++;
    this.#counters.pendingEvents += batch.count;
    return true;
  }

  /**
   * Hands over as much as the output takes.
   * @returns false when the output asked to wait; what remains stays queued
   */
  flush(options: FlushOptions): boolean {
    const { output } = options;
    while (!this.isEmpty) {
      const recipients = this.#recipients[this.#head]!;
      const batch = this.#batches[this.#head]!;
      let isOpen: boolean;
      if (isSingle(recipients, batch, options)) {
        isOpen = this.#writeSingly(recipients, batch, options);
      } else {
        const space = output.openFrame?.(PREFIX_BYTES + responseSize(recipients, batch));
        isOpen = space === undefined ? this.#writeChunk(options) : this.#writeFrame(space, options);
      }
      if (!isOpen) return this.#isClosed;
    }
    return true;
  }

  /** Empties the queue and returns what was in it. */
  takeAll(): Delivery[] {
    const taken: Delivery[] = [];
    for (let i = this.#head; i < this.#batches.length; i++) {
      const recipients = this.#recipients[i]!;
      const batch = this.#batches[i]!;
      const sent = i === this.#head ? this.#sent : 0;
      this.#counters.pendingEvents -= (recipients.count - sent) * batch.count;
      this.#release(batch);
      taken.push({ recipients, batch, sent });
    }
    this.#recipients = [];
    this.#batches = [];
    this.#head = 0;
    this.#sent = 0;
    this.#bytes = 0;
    return taken;
  }

  /** Drops everything. Safe to call during a `flush`. */
  close(): void {
    this.takeAll();
    this.#isClosed = true;
  }

  #writeFrame(space: FrameSpace, options: FlushOptions): boolean {
    this.#responses = 0;
    const length = this.#fill(space.bytes, space.start, space.end, options) - space.start;
    return options.output.closeFrame!(length, this.#responses);
  }

  #writeChunk(options: FlushOptions): boolean {
    const { output, chunk } = options;
    this.#responses = 0;
    const length = this.#fill(chunk, 0, chunk.length, options);
    return output.writeFramed!(chunk, length, this.#responses);
  }

  /** Writes the next responses to `target[start, end)`, as many as fit; returns where they end. */
  #fill(target: Uint8Array, start: number, end: number, options: FlushOptions): number {
    let at = start;
    while (!this.isEmpty) {
      const recipients = this.#recipients[this.#head]!;
      const batch = this.#batches[this.#head]!;
      const sent = this.#sent;
      const fits = Math.floor((end - at) / (PREFIX_BYTES + responseSize(recipients, batch)));
      if (fits === 0 || isSingle(recipients, batch, options)) break;
      const count = Math.min(recipients.count - sent, fits);
      at = writeResponses(target, at, { recipients, batch, sent }, count);
      this.#responses += count;
      this.#advance(recipients, batch, count);
    }
    this.#counters.bytesSent += at - start;
    return at;
  }

  #writeSingly(recipients: Recipients, batch: Batch, options: FlushOptions): boolean {
    const size = responseSize(recipients, batch);
    const isSplit = mustSplit(recipients, batch, options.fragmentBytes);
    for (let left = recipients.count - this.#sent; left > 0; left--) {
      const watcher = recipients.watchers[this.#sent]!;
      const isOpen = writeTo(watcher, batch, isSplit, options);
      if (this.#isClosed) return false;
      this.#counters.bytesSent += size;
      this.#advance(recipients, batch, 1);
      if (!isOpen) return false;
    }
    return true;
  }

  /** Notes that `count` more watchers were given what is at the head of the queue. */
  #advance(recipients: Recipients, batch: Batch, count: number): void {
    const events = count * batch.count;
    this.#counters.pendingEvents -= events;
    this.#counters.eventsSent += events;
    if (recipients.progressNotify) {
      for (let i = 0; i < count; i++) recipients.watchers[this.#sent + i]!.quiet = false;
    }
    this.#sent += count;
    if (this.#sent < recipients.count) return;
    this.#sent = 0;
    this.#bytes -= batch.bodyLength;
    this.#release(batch);
    this.#batches[this.#head++] = undefined;
    if (this.isEmpty || this.#head > watchLimits.deliveriesMax) this.#dropSent();
  }

  #release(batch: Batch): void {
    if (--batch.queued === 0) this.#counters.pendingBytes -= batch.bodyLength;
  }

  /** Forgets the deliveries before the head. */
  #dropSent(): void {
    if (this.isEmpty) {
      this.#recipients.length = 0;
      this.#batches.length = 0;
    } else {
      this.#recipients = this.#recipients.slice(this.#head);
      this.#batches = this.#batches.slice(this.#head);
    }
    this.#head = 0;
  }
}

/** Whether each response must be handed over separately. */
function isSingle(recipients: Recipients, batch: Batch, options: FlushOptions): boolean {
  return (
    options.output.writeFramed === undefined ||
    batch.unread !== undefined ||
    batch.bodyLength > watchLimits.copiedBodyBytesMax ||
    mustSplit(recipients, batch, options.fragmentBytes)
  );
}

function mustSplit(recipients: Recipients, batch: Batch, fragmentBytes: number): boolean {
  const isLong = responseSize(recipients, batch) >= fragmentBytes;
  return recipients.fragment && batch.count > 1 && isLong;
}

/** @returns false when the output asks to wait */
function writeTo(
  { idField }: Watcher,
  batch: Batch,
  isSplit: boolean,
  options: FlushOptions,
): boolean {
  const { output } = options;
  const addressee = { idField, fragmentBytes: isSplit ? options.fragmentBytes : undefined };
  const isLong = batch.unread !== undefined;
  if (isLong && output.writeLong !== undefined) {
    output.writeLong(piecesOf(batch, addressee));
    return false;
  }
  if (!isLong && !isSplit) return output.write([batch.head, idField, ...batch.parts]);
  // All are sent, even if the output asks to wait in between.
  let isOpen = true;
  for (const parts of wholeResponses(piecesOf(batch, addressee)))
    isOpen = output.write(parts) && isOpen;
  return isOpen;
}
