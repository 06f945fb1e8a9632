import type { Clock } from "@kvorum/base";
import type { KeepaliveOptions } from "./connection/keepalive.ts";
import type { ReadScheduler } from "./connection/read-scheduler.ts";
import type { UploadBudget } from "./flow-control/uploads/upload-budget.ts";
import type { WindowGrants } from "./flow-control/uploads/window-grants.ts";
import type { Http2Error } from "./http2/http2-error.ts";
import type { ChunkPool } from "./http2/output.ts";
import type { TransportLimits } from "./limits.ts";
import type { MethodResolver } from "./method-resolver.ts";
import type { StalledReaders } from "./send/stalled-readers.ts";
import type { DeadlineWheel } from "./stream/deadline-wheel.ts";
import type { RequestBudget } from "./stream/request-budget.ts";
import type { Peer } from "./types.ts";

/** Counters that the connections of a server share. */
export interface TransportCounters {
  receivedBytes: number;
  sentBytes: number;
}

/** What all connections of one server share. */
export interface ServerContext {
  readonly clock: Clock;
  readonly limits: TransportLimits;
  readonly resolver: MethodResolver;
  readonly wheel: DeadlineWheel;
  readonly pool: ChunkPool;
  readonly readScheduler: ReadScheduler;
  readonly uploadBudget: UploadBudget;
  readonly windowGrants: WindowGrants;
  readonly counters: TransportCounters;
  readonly requestBudget: RequestBudget;
  /** The bytes in the send queues of all connections, with the `heldBytes` of their responses. */
  readonly queued: { bytes: number; heldBytes: number };
  readonly stalledReaders: Pick<StalledReaders, "check">;
  readonly keepalive: KeepaliveOptions;
  readonly maxReceiveMessageBytes: number;
  readonly concurrentStreamsMax: number;
  readonly streamQueueBytesMax: number;
  readonly onError: ((peer: Peer, error: Http2Error) => void) | undefined;
  /** Calls `flush` of the connection at the end of this turn. */
  schedule(connection: Flushable): void;
  onClosed(connection: Flushable): void;
}

export interface Flushable {
  /**
   * Writes this turn's output and, with `mayPump`, some queued data.
   * @returns bytes that came from queues
   */
  flush(mayPump: boolean): number;
}
