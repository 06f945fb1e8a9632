import type { Clock, MemberId } from "@kvorum/base";
import type { Logger } from "../../../shared/observe/logger.js";
import { HISTORY_HEADER, type HistoryGate } from "../history-gate.js";
import type { PeerCells } from "../peer-metrics.js";
import type { PeerStatus } from "../peer-status.js";
import type { Dialer } from "./dialer.js";
import { type LocalIdentity, requestHeaders } from "./peer-headers.js";
import type { UrlPicker } from "./url-picker.js";

/**
 * What every request to one peer needs: its identity, how to reach it, and where to record its
 * status.
 */
export interface PeerRoute {
  readonly peerId: MemberId;
  readonly local: LocalIdentity;
  readonly history: HistoryGate;
  readonly picker: UrlPicker;
  readonly status: PeerStatus;
  readonly cells: PeerCells;
  readonly dialer: Dialer;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Whether the streams are up both ways. If so, a failed post says nothing about the peer. */
  readonly hasStreams: () => boolean;
  /** Ends what is under way when the peer is given up. */
  readonly signal: AbortSignal;
}

/** The headers of Raft's requests and of probes. @param to only for streams */
export function routeHeaders(
  { local, history, peerId }: Pick<PeerRoute, "local" | "history" | "peerId">,
  to?: MemberId,
): Record<string, string> {
  return { ...requestHeaders(local, to), [HISTORY_HEADER]: history.announce(peerId) };
}
