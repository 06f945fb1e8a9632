// Raft repeats every lost message but a follower's proposal, which must not be appended twice. So
// Kvorum members number their proposals, in the unused `index`. The sender repeats the awaited ones
// on each new stream, and the receiver drops the numbers it has seen. To Raft that is a delay.
import { randomUUID } from "node:crypto";
import { Fifo } from "@kvorum/base";
import { type Message, MessageType } from "@kvorum/raft";
import { peerLimits } from "../limits.ts";
import type { PeerHost } from "../peer-host.ts";

/** On a request for a stream: "<receiver> <highest number>". etcd and older releases ignore it. */
export const RECEIPT_HEADER = "x-kvorum-proposals";

const RECEIPT = /^(\S+) (\d{1,15})$/;

/** More proposals than a member posts between a peer's dial and its response. */
const SKIPPED_NUMBERS = 1_000_000;

type ProposalHost = Pick<PeerHost, "keepsProposal" | "awaitedEntries">;

/** The receiver's side: which of one peer's proposals have arrived. Posts arrive in any order. */
export class ProposalReceipts {
  /** Tells the sender whether the receiver has restarted, and so forgotten what it got. */
  readonly #receiver = randomUUID();
  /** By a number's remainder, the highest such number that has arrived. */
  #arrived: Float64Array | undefined;
  #highest = 0;

  /** The value of `RECEIPT_HEADER`. */
  get receipt(): string {
    return `${this.#receiver} ${this.#highest}`;
  }

  /** Notes the message. @returns false for a proposal that may have arrived before */
  admits({ type, index }: Message): boolean {
    if (type !== MessageType.Prop || index === 0) return true;
    this.#arrived ??= new Float64Array(peerLimits.proposalsRememberedMax);
    const slot = index % this.#arrived.length;
    if (index <= this.#arrived[slot]!) return false;
    this.#arrived[slot] = index;
    this.#highest = Math.max(this.#highest, index);
    return true;
  }
}

/** The sender's side: numbers the proposals for one peer, and keeps them while they are awaited. */
export class NumberedProposals {
  readonly #host: ProposalHost;
  /** Oldest first. The host keeps only its newest proposals, up to a bound in bytes. */
  readonly #kept = new Fifo<Message>();
  /** Undefined unless the request for the last stream had a receipt. */
  #receiver: string | undefined;
  #last = 0;

  constructor(host: ProposalHost) {
    this.#host = host;
  }

  /** @returns the message as it is to be sent */
  number(message: Message): Message {
    // Without a term it is a membership change or another member's, and may be forwarded again.
    const isOwnProposal = message.type === MessageType.Prop && message.term > 0;
    if (!isOwnProposal || this.#receiver === undefined) return message;
    const numbered = { ...message, index: ++this.#last };
    this.trim();
    this.#kept.push(numbered);
    return numbered;
  }

  /** Lets go of the oldest proposals, up to one that the host keeps. */
  trim(): void {
    const kept = this.#kept;
    while (kept.length > 0 && !this.#host.keepsProposal(kept.first!)) kept.shift();
  }

  /**
   * Call when messages go to a new stream.
   * @param receipt the receipt that came with its request; "" without one
   * @returns the proposals to repeat, on that stream and nowhere else
   */
  resume(receipt: string): Message[] {
    const [, receiver, highest = "0"] = RECEIPT.exec(receipt) ?? [];
    const kept = this.#kept.takeAll();
    if (receiver !== this.#receiver) {
      this.#receiver = receiver;
      // It remembers this member's numbers from before a restart, and may have got more meanwhile.
      this.#last = Math.max(this.#last, Number(highest) + SKIPPED_NUMBERS);
      return [];
    }
    for (const message of kept) this.#kept.push(message);
    return kept
      .map((message) => ({ ...message, entries: this.#host.awaitedEntries(message) }))
      .filter(({ entries }) => entries.length > 0);
  }
}
