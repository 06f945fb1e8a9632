import type { IncomingMessage, ServerResponse } from "node:http";
import type { Coding } from "@kvorum/backends/recordstream";
import type { Clock, MemberId } from "@kvorum/base";
import type { Message } from "@kvorum/raft";
import type { Logger } from "../../../../shared/observe/logger.ts";
import type { StreamKind } from "../../codec/stream-codec.ts";
import type { PeerHost } from "../../peer-host.ts";
import type { PeerMetrics } from "../../peer-metrics.ts";
import type { SnapshotForm } from "../../snapshot/snapshot-form.ts";
import type { LocalIdentity } from "../peer-headers.ts";

/** A request and its response. */
export interface Exchange {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
}

/** What the handlers of the peer port need. */
export interface HandlerParts {
  readonly local: LocalIdentity;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly host: PeerHost;
  readonly metrics: PeerMetrics;
  readonly isStopped: () => boolean;
  /** How many snapshots are being received. */
  readonly snapshots: { receiving: number };
  /** Gives a message to the host, unless it repeats a proposal. */
  readonly step: (message: Message) => void;
  readonly isPeer: (id: MemberId) => boolean;
  /** False before any member is known, and once the transport has stopped. */
  readonly hasPeers: () => boolean;
  /** Hands a stream, whose response headers have been sent, to its peer. */
  readonly attach: (id: MemberId, kind: StreamKind, response: ServerResponse) => void;
  /** What a member's request says of the snapshots that it takes. */
  readonly noteForm: (id: MemberId, form: SnapshotForm, coding: Coding) => void;
  readonly addRemote: (id: MemberId, urls: readonly string[]) => void;
}
