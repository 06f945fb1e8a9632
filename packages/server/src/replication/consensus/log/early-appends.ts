import { type Message, MessageType, payloadBytes, type RawNode } from "@kvorum/raft";
import { serverLimits } from "../../../shared/limits.ts";
import { AppendBudget } from "./append-budget.ts";

type Follower = Pick<
  RawNode,
  "step" | "term" | "lastIndex" | "termAt" | "appliedIndex" | "committedIndex"
>;

/**
 * Passes other members' messages to the core. An append that arrives out of order is held until the
 * log reaches it; Raft tolerates delayed messages. Appends are also held while the `AppendBudget`
 * is spent. The leader then gets no acknowledgement, and its flow control pauses it.
 *
 * A leader of etcd 3.7 before 3.7.3 sends each batch in reverse order (`processMessages` in its
 * etcdserver/raft.go). Each rejection makes it resend everything, so a follower that is far behind
 * would use one message in hundreds, and never catch up.
 */
export class EarlyAppends {
  readonly #node: Follower;
  readonly #bytesMax: number;
  readonly #budget: AppendBudget;
  /** Appends from one leader, by descending index: the next one needed is last. */
  readonly #kept: Message[] = [];
  #bytes = 0;
  /** Ticks since the gap between the log and the held appends last shrank. */
  #ticks = 0;

  /** @param bytesMax limit on the held entries; the leader resends the rest of a larger batch */
  constructor(node: Follower, bytesMax: number) {
    this.#node = node;
    this.#bytesMax = bytesMax;
    this.#budget = new AppendBudget(node);
  }

  step(message: Message): void {
    const node = this.#node;
    const kept = this.#kept;
    const { lastIndex } = node;
    if (this.#mustWait(message)) this.#keep(message);
    else this.#pass(message);
    if (kept.length === 0) return;
    if (node.lastIndex > lastIndex) this.#ticks = 0;
    this.#stepHeld();
  }

  /** See `AppendBudget.renew`. @returns whether the core has got a message */
  renewBudget(bytesMax: number): boolean {
    const heldCount = this.#kept.length;
    this.#budget.renew(bytesMax);
    this.#stepHeld();
    return this.#kept.length < heldCount;
  }

  /** After a few ticks the missing appends count as lost; the core's rejection tells the leader. */
  tick(): void {
    if (this.#kept.length === 0 || this.#budget.isSpent) return;
    if (++this.#ticks < serverLimits.earlyAppendTicks) return;
    this.#ticks = 0;
    this.#stepNext();
  }

  #mustWait(message: Message): boolean {
    const { type, index, entries } = message;
    if (type !== MessageType.App) return false;
    if (this.#budget.isSpent && index + entries.length > this.#node.lastIndex) return true;
    return this.#isEarly(message);
  }

  /** A leader with no entry in this log yet is probing for its end, and gets a response at once. */
  #isEarly({ term, index }: Message): boolean {
    const node = this.#node;
    return index > node.lastIndex && term === node.term && term === node.termAt(node.lastIndex);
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

  #stepHeld(): void {
    while (this.#kept.length > 0 && !this.#mustWait(this.#kept.at(-1)!)) this.#stepNext();
  }

  #stepNext(): void {
    const next = this.#kept.pop()!;
    this.#bytes -= payloadBytes(next.entries);
    this.#pass(next);
  }

  #pass(message: Message): void {
    const { lastIndex } = this.#node;
    this.#node.step(message);
    const isTaken = message.type === MessageType.App && this.#node.lastIndex !== lastIndex;
    if (isTaken) this.#budget.took(message.entries);
  }
}
