import { type Clock, hexId, type MemberId } from "@kvorum/base";
import type { Logger } from "../../shared/observe/logger.ts";
import type { PeerCells } from "./peer-metrics.ts";

/** What failed, for the log: "failed to dial 4f9d on stream Message (reason)". */
export interface PeerFailure {
  readonly source: string;
  readonly action: "dial" | "read" | "write" | "heartbeat" | "post";
  readonly reason: string;
}

/**
 * Tracks whether a peer is reachable. Any connection marks it up, and any failure marks it down.
 */
export class PeerStatus {
  readonly #id: MemberId;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #cells: PeerCells;
  #sinceMs: number | undefined;
  /**
   * Since when the peer has responded to every dial of a stream and lost no stream; undefined while
   * it doesn't respond. Unlike `activeSinceMs`, this outlasts refusals: a joining member refuses
   * streams and takes posts, so it is active and inactive in turn until it has its first snapshot.
   */
  respondingSinceMs: number | undefined;

  constructor(options: {
    readonly id: MemberId;
    readonly clock: Clock;
    readonly logger: Logger;
    readonly cells: PeerCells;
  }) {
    this.#id = options.id;
    this.#clock = options.clock;
    this.#logger = options.logger;
    this.#cells = options.cells;
  }

  /** On `Clock.nowMs`'s scale; undefined while the peer is out of touch. */
  get activeSinceMs(): number | undefined {
    return this.#sinceMs;
  }

  get isActive(): boolean {
    return this.#sinceMs !== undefined;
  }

  activate(): void {
    if (this.#sinceMs !== undefined) return;
    this.#sinceMs = this.#clock.nowMs();
    this.#cells.active.value = 1;
    this.#logger.info("peer became active", { "peer-id": hexId(this.#id) });
  }

  deactivate({ source, action, reason }: PeerFailure): void {
    const fields = {
      "peer-id": hexId(this.#id),
      error: `failed to ${action} ${hexId(this.#id)} on ${source} (${reason})`,
    };
    if (this.#sinceMs === undefined) {
      this.#logger.debug("peer deactivated again", fields);
      return;
    }
    this.#sinceMs = undefined;
    this.#cells.active.value = 0;
    this.#cells.disconnections.value++;
    this.#logger.warn("peer became inactive (message send to peer failed)", fields);
  }

  /** The peer is gone; its gauge must not stay up. */
  end(): void {
    this.#sinceMs = undefined;
    this.#cells.active.value = 0;
  }
}
