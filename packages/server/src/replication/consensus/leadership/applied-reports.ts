import type { Clock, LogIndex, MemberId } from "@kvorum/base";
import { type Message, MessageType, type RawNode } from "@kvorum/raft";

/** A follower's last response to a heartbeat. */
export interface AppliedReport {
  /** Undefined if the follower does not report it, as with etcd and older releases. */
  readonly applied: LogIndex | undefined;
  /** When it came, on the clock's `nowMs`. */
  readonly atMs: number;
}

/**
 * Tells a leader how far each follower has applied, which Raft does not track. A follower puts the
 * index of the next entry to apply in the `index` field of its heartbeat responses. etcd neither
 * sets nor reads that field.
 */
export class AppliedReports {
  readonly #node: Pick<RawNode, "appliedIndex">;
  readonly #clock: Clock;
  readonly #reports = new Map<MemberId, AppliedReport>();

  constructor(node: Pick<RawNode, "appliedIndex">, clock: Clock) {
    this.#node = node;
    this.#clock = clock;
  }

  /** @returns the messages as they are to be sent */
  sending(messages: readonly Message[]): readonly Message[] {
    if (!messages.some(isHeartbeatResponse)) return messages;
    const index = this.#node.appliedIndex + 1;
    return messages.map((message) =>
      isHeartbeatResponse(message) ? { ...message, index } : message,
    );
  }

  heard(message: Message): void {
    if (!isHeartbeatResponse(message)) return;
    const applied = message.index === 0 ? undefined : message.index - 1;
    this.#reports.set(message.from, { applied, atMs: this.#clock.nowMs() });
  }

  of(id: MemberId): AppliedReport | undefined {
    return this.#reports.get(id);
  }

  /** Call when the leader changes. */
  reset(): void {
    this.#reports.clear();
  }
}

function isHeartbeatResponse({ type }: Message): boolean {
  return type === MessageType.HeartbeatResp;
}
