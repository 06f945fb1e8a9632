import type { MemberId } from "@kvorum/base";

/** On Raft's requests and on probes, and on their responses. etcd and Kvorum 0.3.0 ignore it. */
export const HISTORY_HEADER = "x-kvorum-history";

/** The body of a 412. Each side has the announcements, and logs what differs. */
export const HISTORY_MISMATCH = "history mismatch";

/**
 * Decides which members this one works with. The transport only carries its announcements, as the
 * values of `HISTORY_HEADER`; "" stands for a request or a response without one.
 */
export interface HistoryGate {
  /** For a request to that member. */
  announce(to: MemberId): string;
  /**
   * Judges one request. That says nothing about the member at `from`'s URL, since a copy of it may
   * have sent the request.
   * @returns the announcement for the response, and whether the request must be refused
   */
  respond(from: MemberId, announced: string): { announcement: string; isRefused: boolean };
  /**
   * The member has responded at its URL. Call it before any message of that response is delivered.
   * @returns whether the response is to be believed
   */
  heard(from: MemberId, announced: string): boolean;
  /** The member has not responded to a probe. */
  missed(id: MemberId): void;
}
