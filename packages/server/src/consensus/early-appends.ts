import { type Message, MessageType, payloadBytes, type RawNode } from "@kvorum/raft";
import { serverLimits } from "../limits.js";

type Follower = Pick<RawNode, "step" | "term" | "lastIndex" | "termAt">;

/**
 * Gives the core the messages of other members. Appends that come before their turn wait until the log
 * reaches them; Raft allows for messages that are late.
 *
 * A leader of etcd 3.7.1 sends each batch last message first (`processMessages` in its
 * etcdserver/raft.go). Each refusal makes it send all again, so a follower that is far behind would
 * use one message of hundreds, and never catch up.
 */
export class EarlyAppends {
  readonly #node: Follower;
  readonly #bytesMax: number;
  /** Of one leader, the next in the log last. */
  readonly #kept: Message[] = [];
  #bytes = 0;
  /** Since the gap between the log and them last became shorter. */
  #ticks = 0;

  /** @param bytesMax of the entries that wait; what a batch has beyond is sent again */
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

  /** What has not come after some heartbeats is lost: the core's refusal tells the leader. */
  tick(): void {
    if (this.#kept.length === 0 || ++this.#ticks < serverLimits.earlyAppendTicks) return;
    this.#ticks = 0;
    this.#stepNext();
  }

  /** A leader of which the log has no entry yet is looking for its end, and is answered at once. */
  #isEarly({ type, term, index }: Message): boolean {
    const node = this.#node;
    if (type !== MessageType.App || index <= node.lastIndex) return false;
    return term === node.term && term === node.termAt(node.lastIndex);
  }

  /** Those that are needed last make room. */
  #keep(message: Message): void {
    const kept = this.#kept;
    if (message.index < (kept.at(-1)?.index ?? Number.POSITIVE_INFINITY)) this.#ticks = 0;
    // Two may begin at one place, and both count: one with entries, one with a commit index alone.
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
