import type { Clock, MainRevision } from "@kvorum/base";
import type { WatchSource } from "../types.ts";
import type { EventLog } from "./catch-up/event-log.ts";
import type { FutureWatchers } from "./future-watchers.ts";
import type { WatchCounters } from "./output.ts";
import type { SelectorIndex } from "./selector-index.ts";
import type { HubStream } from "./watcher.ts";

/** What the hub, its streams and the catch-up share. Owned by the hub; inner to this folder. */
export interface WatchCore {
  readonly source: WatchSource;
  readonly clock: Clock;
  /** An encoded ResponseHeader; revision 0 is left out. */
  readonly header: (revision: MainRevision) => Uint8Array;
  readonly counters: WatchCounters;
  readonly index: SelectorIndex;
  readonly log: EventLog;
  readonly streams: Set<HubStream>;
  /** Streams whose queues were left full, longest stalled first. */
  readonly bursts: Set<HubStream>;
  /** Scratch memory of `watchLimits.chunkBytes`, used within one call at a time. */
  readonly chunk: Uint8Array;
  /** Called when a watcher is created, before its state is decided. */
  readonly onCreate: () => void;
  /** The stream has deliveries to hand over in the next turn. */
  readonly flushSoon: (stream: HubStream) => void;
  /** The stream has lagging watchers and can take events. */
  readonly catchUpSoon: (stream: HubStream) => void;
  /** The stream's queue exceeds its bound. It is handled once the dispatch is over. */
  readonly onOverfull: (stream: HubStream) => void;
  /** Watchers that wait for a revision yet to come. */
  readonly future: FutureWatchers;
}
