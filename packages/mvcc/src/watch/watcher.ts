import type { MainRevision } from "@kvorum/base";
import type { LoggedEvent } from "./catch-up/event-log.ts";
import type { Batch } from "./delivery/batch.ts";

/**
 * What the hub knows of its watchers. The records name one another:
 * ```
 *                 (keys)        (options)        (a stream's)
 *  SelectorIndex -----> Selector -----> ResponseKind -----> Cohort -----> Watcher
 *                                                              \            /
 *                                                               '-> stream <-'
 * ```
 * A dispatch goes from left to right; a watcher that ends goes back by its own fields.
 */

/**
 * ```
 *            start <= current                    a read or the log reaches the present
 *  create ----------------------> lagging <----------------------------------.
 *    |  \                          |   ^  \______________________________     |
 *    |   \ start > current + 1     |   |  the stream keeps too much        \  v
 *    |    `------> future ---------|---|----- its revision comes ------> synced
 *    |                             v   '---------- snapshot installed -------'
 *    `------ start = 0 or the next revision ------------------------------->'
 *                              compacted   (the id stays taken until the client cancels it)
 * ```
 * A synced watcher also lags after `HubStream.postpone`.
 */
export type WatcherState = "synced" | "future" | "lagging" | "compacted" | "closed";

export interface Watcher {
  readonly id: bigint;
  /** The encoded `watch_id` field. */
  readonly idField: Uint8Array;
  readonly stream: HubStream;
  readonly kind: ResponseKind;
  readonly fragment: boolean;
  readonly progressNotify: boolean;
  /** As asked for; 0 is "from now". */
  readonly startRevision: MainRevision;
  state: WatcherState;
  /** The first revision that a lagging or future watcher has yet to be given. */
  next: MainRevision;
  /** Below this revision the index is skipped for this watcher: its events were too dense. */
  scansUntil: MainRevision;
  /** The cohort of a synced watcher, and its index there. */
  cohort: Cohort | undefined;
  slot: number;
  /** No event was sent since the last tick of the progress clock. */
  quiet: boolean;
}

/**
 * The keys that a watcher asks for, one character a byte: exactly `key`, or from `key` on up to
 * `end`, exclusive ("" is: without bound). One object for all watchers that ask for the same.
 */
export interface Selector {
  readonly key: string;
  /** undefined: the single key. "": every key from `key` on. */
  readonly end: string | undefined;
  /** Watchers of any state; at 0 the index no longer matches the selector. */
  watchers: number;
  /** One for each kind of response wanted. */
  readonly kinds: ResponseKind[];
  /** Scratch of a dispatch: the events of one revision that match. */
  readonly matched: LoggedEvent[];
}

/** Watchers of one selector that get the same events, byte for byte. */
export interface ResponseKind {
  readonly selector: Selector;
  readonly noPut: boolean;
  readonly noDelete: boolean;
  readonly prevKv: boolean;
  /** Synced watchers only. */
  readonly cohorts: Cohort[];
}

/**
 * Synced watchers of one stream and kind whose id fields have equal length. Their responses have
 * equal length too, so all are made by copying the first and patching the ids.
 * While the stream has undelivered events, `watchers` only grows; each delivery records how many of
 * them it is for.
 */
export interface Cohort {
  readonly kind: ResponseKind;
  readonly stream: HubStream;
  readonly watchers: Watcher[];
  readonly idLength: number;
  /** The id fields of `watchers`, back to back, followed by spare capacity. */
  ids: Uint8Array;
  /** All of `watchers` as a delivery's recipients. Reset whenever the cohort changes. */
  recipients: Recipients | undefined;
  readonly fragment: boolean;
  readonly progressNotify: boolean;
  /** Its index in `kind.cohorts`. */
  slot: number;
}

/**
 * The recipients of a delivery: watchers of one stream whose responses have equal length. A cohort
 * reuses one object until it changes, so a delivery allocates nothing.
 */
export interface Recipients {
  /** The first `count` of them are meant; a cohort may have grown since. */
  readonly watchers: Watcher[];
  /** The array is the delivery's own, not a cohort's. */
  readonly isOwn: boolean;
  count: number;
  readonly idLength: number;
  /** Their id fields, back to back; undefined means they are read from each watcher. */
  readonly ids: Uint8Array | undefined;
  readonly fragment: boolean;
  readonly progressNotify: boolean;
}

/** A watch stream as the hub and the catch-up see it; `WatchStream` is the only one. */
export interface HubStream {
  /** The same object for streams whose outputs share a connection. */
  readonly group: object;
  /** The stream is queued in the hub's `DirtyStreams`, which owns this field. */
  isDirty: boolean;
  /** It has lagging watchers and its output takes events. */
  readonly canCatchUp: boolean;
  /** See `WatchOutput.isCongested`. */
  readonly isCongested: boolean;
  /** In the order in which they are served. */
  readonly lagging: Iterable<Watcher>;
  /** Queues the events of a revision; the hub then hands over or lets the stream fall behind. */
  deliver(cohort: Cohort, batch: Batch): void;
  /** Instead of `deliver`: the cohort's watchers fall behind, and get `main` from the catch-up. */
  postpone(cohort: Cohort, main: MainRevision): void;
  /** After a dispatch: the queue is brought within its bound. */
  settle(): void;
  /** Reclaims memory: if the queue is full, it is dropped and its watchers fall behind. */
  dropBurst(): void;
  /** Hands over what the output takes. */
  flush(): void;
  /** Gives a lagging watcher its next batch. After the last one it is synced. */
  advance(watcher: Watcher, batch: Batch | undefined, next: MainRevision): void;
  /** The events that a lagging watcher needs are compacted: it ends, but its id stays taken. */
  compact(watcher: Watcher, compactRevision: MainRevision): void;
  /** Makes a watcher synced, future or lagging, according to its `next`. */
  place(watcher: Watcher): void;
  /** A future watcher's revision is there, or a lagging one has reached the present. */
  join(watcher: Watcher): void;
  /** All synced watchers go back to reading past events from `next` on. */
  desync(next: MainRevision): void;
  /** Ends all watchers without a response; idempotent. */
  close(): void;
}
