import { lastingCopy, type MainRevision } from "@kvorum/base";
import { watchLimits } from "../limits.ts";
import type { UnreadEvents } from "./unread-events.ts";

/** The events of one response, shared by any number of watchers whose next revision is `from`. */
export class Batch {
  readonly from: MainRevision;
  /** A watcher's next revision after this batch. */
  readonly next: MainRevision;
  /** The encoded header field. */
  readonly head: Uint8Array;
  /** Encoded elements of `WatchResponse.events`; never empty. */
  events: readonly Uint8Array[];
  /** The remaining events of a long response. `parts` and `body` apply only without them. */
  readonly unread: UnreadEvents | undefined;
  /** The number of events, including unread ones. */
  readonly count: number;
  readonly bodyLength: number;
  /** Length of a response to watcher 0, whose id field is left out. */
  readonly length: number;
  /** The number of queued deliveries of this batch, maintained by the queues. */
  queued = 0;
  #body: Uint8Array | undefined;
  #isUnpooled = false;

  constructor(options: {
    readonly from: MainRevision;
    readonly next: MainRevision;
    readonly head: Uint8Array;
    readonly encoded: Pick<Batch, "events" | "unread"> & { readonly bytes: number };
  }) {
    this.from = options.from;
    this.next = options.next;
    this.head = options.head;
    const { events, bytes, unread } = options.encoded;
    this.events = events;
    this.unread = unread;
    this.count = events.length + (unread?.count ?? 0);
    this.bodyLength = bytes + (unread?.bodyLength ?? 0);
    this.length = options.head.length + this.bodyLength;
  }

  /**
   * The events as they go to an output. Large ones are not joined: all lagging watchers share their
   * bytes, and each would otherwise hold its own copy of a mebibyte.
   */
  get parts(): readonly Uint8Array[] {
    return areLarge(this.events, this.bodyLength) ? this.events : [this.body];
  }

  /** All events back to back; made once, and for a single event not even copied. */
  get body(): Uint8Array {
    if (this.#body === undefined) {
      this.#body =
        this.events.length === 1 ? this.events[0]! : Buffer.concat(this.events, this.bodyLength);
    }
    return this.#body;
  }

  /** Before a long wait, copies a short batch out of Node's buffer pool, which it would retain. */
  makeLasting(): void {
    const isLong = this.unread !== undefined || this.bodyLength > watchLimits.copiedBodyBytesMax;
    if (this.#isUnpooled || isLong) return;
    this.#isUnpooled = true;
    const body = lastingCopy(...this.events);
    let end = 0;
    this.events = this.events.map(({ length }) => {
      end += length;
      return body.subarray(end - length, end);
    });
    this.#body = body;
  }
}

/** Whether events of this total size are better handed over one by one than joined. */
export function areLarge(events: readonly Uint8Array[], bytes: number): boolean {
  return bytes >= events.length * watchLimits.joinedEventBytesMax;
}
