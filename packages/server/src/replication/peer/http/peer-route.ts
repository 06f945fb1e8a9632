import type { Clock, MemberId } from "@kvorum/base";
import type { Logger } from "../../../shared/observe/logger.ts";
import { HISTORY_HEADER, type HistoryGate } from "../history-gate.ts";
import type { PeerCells } from "../peer-metrics.ts";
import type { PeerStatus } from "../peer-status.ts";
import type { Dialer } from "./dialer.ts";
import { type LocalIdentity, requestHeaders } from "./peer-headers.ts";
import type { UrlPicker } from "./url-picker.ts";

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
