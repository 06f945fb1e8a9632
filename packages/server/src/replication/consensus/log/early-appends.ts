import { type Message, MessageType, payloadBytes, type RawNode } from "@kvorum/raft";
import { serverLimits } from "../../../shared/limits.ts";

type Follower = Pick<RawNode, "step" | "term" | "lastIndex" | "termAt">;

/**
 * Passes other members' messages to the core. An append that arrives out of order is held until the
 * log reaches it; Raft tolerates delayed messages.
 *
 * A leader of etcd 3.7 before 3.7.3 sends each batch in reverse order (`processMessages` in its
 * etcdserver/raft.go). Each rejection makes it resend everything, so a follower that is far behind
 * would use one message in hundreds, and never catch up.
 */
export class EarlyAppends {
  readonly #node: Follower;
  readonly #bytesMax: number;
  /** Appends from one leader, by descending index: the next one needed is last. */
  readonly #kept: Message[] = [];
  #bytes = 0;
  /** Ticks since the gap between the log and the held appends last shrank. */
  #ticks = 0;

  /** @param bytesMax limit on the held entries; the leader resends the rest of a larger batch */
  constructor(node: Follower, bytesMax: number) {
    this.#node = node;
    this.#bytesMax = bytesMax;
  }

  step(message: Message): void {
    const node = this.#node;
    const kept = this.#kept;
    const { lastIndex } = node;
    if (this.#isEarly(message)) this.#keep(message);
    else node.step(message);
    if (kept.length === 0) return;
    if (node.lastIndex > lastIndex) this.#ticks = 0;
    while (kept.length > 0 && !this.#isEarly(kept.at(-1)!)) this.#stepNext();
  }

  /** After a few ticks the missing appends count as lost; the core's rejection tells the leader. */
  tick(): void {
    if (this.#kept.length === 0 || ++this.#ticks < serverLimits.earlyAppendTicks) return;
    this.#ticks = 0;
    this.#stepNext();
  }

  /** A leader with no entry in this log yet is probing for its end, and gets a response at once. */
  #isEarly({ type, term, index }: Message): boolean {
    const node = this.#node;
    if (type !== MessageType.App || index <= node.lastIndex) return false;
    return term === node.term && term === node.termAt(node.lastIndex);
  }

  /** Holds a message. When over a limit, drops the messages that would be needed last. */
  #keep(message: Message): void {
    const kept = this.#kept;
    if (message.index < (kept.at(-1)?.index ?? Number.POSITIVE_INFINITY)) this.#ticks = 0;
    // Two appends may share an index, and both matter: one has entries, one only a commit index.
    kept.splice(kept.findLastIndex(({ index }) => index >= message.index) + 1, 0, message);
    this.#bytes += payloadBytes(message.entries);
    const countMax = serverLimits.earlyAppendsMax;
    while (kept.length > 1 && (this.#bytes > this.#bytesMax || kept.length > countMax)) {
      this.#bytes -= payloadBytes(kept.shift()!.entries);
    }
  }

  #stepNext(): void {
    const next = this.#kept.pop()!;
    this.#bytes -= payloadBytes(next.entries);
    this.#node.step(next);
  }
}
