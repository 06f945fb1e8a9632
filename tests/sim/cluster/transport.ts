import { type Clock, type MemberId, rethrowInvariant, type Timer } from "@kvorum/base";
import { type Message, MessageType, messageName } from "@kvorum/raft";
import {
  decodeMessage,
  messageToBytes,
} from "../../../packages/server/src/replication/peer/codec/message-codec.ts";
import { peerLimits } from "../../../packages/server/src/replication/peer/limits.ts";
import type { PeerHost } from "../../../packages/server/src/replication/peer/peer-host.ts";
import type { PeerTransportOptions } from "../../../packages/server/src/replication/peer/peer-transport.ts";
import type { SnapshotContent } from "../../../packages/server/src/replication/peer/snapshot/send-snapshot.ts";
import type { SnapshotForm } from "../../../packages/server/src/replication/peer/snapshot/snapshot-form.ts";
import {
  NumberedProposals,
  ProposalReceipts,
} from "../../../packages/server/src/replication/peer/stream/numbered-proposals.ts";
import type { MemberTransport } from "../../../packages/server/src/replication/replication-options.ts";
import type { Dialing, Network } from "./network.ts";
import { Stream } from "./stream.ts";
import type { World } from "./world.ts";

interface Options extends PeerTransportOptions {
  readonly onSend: (message: Message) => void;
  readonly onStep: (message: Message) => void;
}

/** Another member, as `Peer` keeps it. */
interface Remote {
  readonly id: MemberId;
  readonly url: string;
  readonly proposals: NumberedProposals;
  readonly receipts: ProposalReceipts;
  /** False if it is known only from its requests; it then gets posts, and no streams. */
  isPeer: boolean;
  isDialing: boolean;
  dialedMs?: number;
  /** The last dial got no response. */
  isUnanswered?: boolean;
  /** A stream has stood since the peer was last reported as lost. */
  hadStream?: boolean;
  /** "due": another probe is to follow the one in flight. */
  probe?: "in flight" | "due" | undefined;
  outgoing?: Stream | undefined;
  incoming?: Stream | undefined;
  activeSinceMs?: number | undefined;
  respondingSinceMs?: number | undefined;
}

/**
 * Stands in for `PeerTransport`, and follows its rules: a member writes on the stream that the
 * other has dialed, and posts while there is none. Messages go through the real codec, and
 * forwarded proposals are numbered and resent by the real code.
 *
 * In one respect it is worse than the real one: it may repeat any message except an unnumbered
 * proposal. Raft has to tolerate that.
 */
export class SimulatedTransport implements MemberTransport {
  readonly url: string;
  readonly clock: Clock;
  readonly caller: Dialing["caller"];
  readonly host: PeerHost;
  readonly options: Options;
  readonly #world: World;
  readonly #network: Network<SimulatedTransport>;
  readonly #remotes = new Map<MemberId, Remote>();
  readonly #snapshots = new Set<Promise<void>>();
  readonly #stopping = new AbortController();
  readonly #stopped = new Promise<false>((resolve) =>
    this.#stopping.signal.addEventListener("abort", () => resolve(false)),
  );
  readonly #timers: readonly Timer[];
  readonly #form: SnapshotForm;

  constructor(world: World, network: Network<SimulatedTransport>, options: Options) {
    this.#world = world;
    this.#network = network;
    this.options = options;
    this.url = options.ownPeerUrls[0]!;
    this.caller = { clusterId: options.clusterId, peerUrls: options.ownPeerUrls };
    this.clock = options.clock;
    this.host = options.host;
    this.#form = world.chance(0.3) ? "database" : "records";
    this.#timers = [
      this.clock.every(peerLimits.redialMs, () => {
        for (const remote of this.#remotes.values()) this.#check(remote);
      }),
      this.clock.every(peerLimits.probeMs, () => this.probe()),
    ];
  }

  /** Opens the port. */
  listen(): void {
    this.#network.listeners.set(this.url, this);
  }

  readonly handle = (): never => {
    throw new Error("a simulated member has no peer port");
  };

  addPeer(id: MemberId, urls: readonly string[]): void {
    const remote = this.#remote(id, urls[0]!);
    if (remote === undefined) return;
    remote.isPeer = true;
    this.#check(remote);
  }

  /** Simulated members never change their URLs. */
  updatePeer(): void {}

  removePeer(id: MemberId): void {
    const { incoming, outgoing } = this.#remotes.get(id) ?? {};
    this.#remotes.delete(id);
    // An orderly close still delivers what was written.
    this.#world.clock.after(this.#network.delayMs() * 3, () => {
      incoming?.reset();
      outgoing?.reset();
    });
    incoming?.break();
  }

  send(messages: readonly Message[]): void {
    for (const unnumbered of messages) {
      const remote = this.#remotes.get(unnumbered.to);
      if (remote === undefined) continue;
      this.options.onSend(unnumbered);
      const message = remote.proposals.number(unnumbered);
      if (remote.outgoing) remote.outgoing.write(message);
      else this.#post(remote, message);
      const mayRepeat = message.type !== MessageType.Prop || message.index > 0;
      if (mayRepeat && this.#world.chance(this.#network.repeatRate)) this.#repeat(remote, message);
    }
  }

  probe(): void {
    for (const remote of this.#remotes.values()) {
      if (remote.isPeer) this.#probe(remote).catch(this.#world.fail);
    }
  }

  snapshotForm(): SnapshotForm {
    return this.#form;
  }

  snapshotCoding(): "zstd" {
    return "zstd";
  }

  sendSnapshot(message: Message, content: SnapshotContent): void {
    const remote = this.#remotes.get(message.to);
    if (!remote?.isPeer) {
      content.close();
      this.host.reportSnapshot(message, false);
      return;
    }
    const sending = this.#sendSnapshot(remote, message, content).catch(this.#world.fail);
    this.#snapshots.add(sending);
    void sending.then(() => this.#snapshots.delete(sending));
  }

  connectedSinceMs(id: MemberId): number | undefined {
    const remote = this.#remotes.get(id);
    return remote?.isPeer ? remote.activeSinceMs : undefined;
  }

  respondingSinceMs(id: MemberId): number | undefined {
    return this.#remotes.get(id)?.respondingSinceMs;
  }

  stat(): ReturnType<MemberTransport["stat"]> {
    const all = [...this.#remotes.values()];
    const peers = all
      .filter(({ isPeer }) => isPeer)
      .map(({ id, activeSinceMs, incoming, outgoing }) => {
        return { id, activeSinceMs, hasAllStreams: !!incoming && !!outgoing, bytesPending: 0 };
      });
    const remotes = all.filter(({ isPeer }) => !isPeer).map(({ id }) => id);
    return { peers, remotes, snapshotsSending: this.#snapshots.size };
  }

  async stop(): Promise<void> {
    this.kill();
    this.#stopping.abort();
    await Promise.all(this.#snapshots);
  }

  /** Closes the port and all connections, as the end of the process does. */
  kill(): void {
    for (const timer of this.#timers) timer.clear();
    if (this.#isOpen) this.#network.listeners.delete(this.url);
    for (const id of [...this.#remotes.keys()]) this.removePeer(id);
  }

  get #isOpen(): boolean {
    return this.#network.listeners.get(this.url) === this;
  }

  #remote(id: MemberId, url: string): Remote | undefined {
    if (!this.#isOpen || id === this.options.memberId) return undefined;
    const remote = this.#remotes.get(id) ?? {
      id,
      url,
      isPeer: false,
      isDialing: false,
      proposals: new NumberedProposals(this.host),
      receipts: new ProposalReceipts(),
    };
    this.#remotes.set(id, remote);
    return remote;
  }

  #isCurrent(remote: Remote): boolean {
    return this.#remotes.get(remote.id) === remote;
  }

  /** Notices broken streams, and dials again. */
  #check(remote: Remote): void {
    const { incoming, outgoing } = remote;
    incoming?.check();
    outgoing?.check();
    if (outgoing?.isBroken) {
      remote.outgoing = remote.activeSinceMs = undefined;
      if (outgoing.hasMessagesInFlight) this.host.reportUnreachable(remote.id);
    }
    if (incoming?.isBroken) {
      remote.incoming = remote.activeSinceMs = remote.respondingSinceMs = undefined;
    }
    this.#reportIfLost(remote);
    // The timer's period is the same, and must not be missed through rounding.
    const isDue = this.clock.nowMs() - (remote.dialedMs ?? -Infinity) > peerLimits.redialMs - 1;
    if (remote.isPeer && !remote.incoming && !remote.isDialing && isDue) {
      this.#dial(remote).catch(this.#world.fail);
    }
  }

  #reportIfLost(remote: Remote): void {
    if (remote.incoming || remote.outgoing) remote.hadStream = true;
    else if (remote.hadStream && remote.isUnanswered) {
      remote.hadStream = false;
      this.#world.reach("peer lost");
      this.host.reportLost(remote.id);
    }
  }

  /** The counterpart of `Prober`. */
  async #probe(remote: Remote): Promise<void> {
    if (remote.probe !== undefined) {
      remote.probe = "due";
      return;
    }
    remote.probe = "in flight";
    const greet = this.#greeting(remote);
    const announced = await this.#network
      .call(this, remote.url, (other) => greet(other).announcement, peerLimits.probeTimeoutMs)
      .catch(() => undefined);
    const isDue = (remote.probe as Remote["probe"]) === "due";
    remote.probe = undefined;
    if (!this.#isCurrent(remote)) return;
    if (announced === undefined) this.host.history.missed(remote.id);
    else this.host.history.heard(remote.id, announced);
    if (isDue && this.#isCurrent(remote)) await this.#probe(remote);
  }

  /** Takes a request's announcement now. The function gives it to the process that gets the request. */
  #greeting(remote: Remote) {
    const announced = this.host.history.announce(remote.id);
    return (other: SimulatedTransport) =>
      other.options.clusterId === this.options.clusterId
        ? other.host.history.respond(this.options.memberId, announced)
        : { announcement: "", isRefused: true };
  }

  async #dial(remote: Remote): Promise<void> {
    const deliver = (bytes: Buffer) => {
      if (this.#isCurrent(remote)) this.#step(decodeMessage(bytes));
      else stream.break();
    };
    const onReset = () => {
      if (this.#isCurrent(remote)) this.#check(remote);
      const other = this.#network.listeners.get(remote.url);
      if (other === undefined) return;
      const self = other.#remotes.get(this.options.memberId);
      if (self?.outgoing === stream) other.#check(self);
    };
    const ends = { reader: this.url, writer: remote.url, deliver, onReset };
    const stream = new Stream(this.#world, this.#network, ends);
    const { receipt } = remote.receipts;
    remote.isDialing = true;
    remote.dialedMs = this.clock.nowMs();
    const greet = this.#greeting(remote);
    const serve = (other: SimulatedTransport) => {
      const { announcement, isRefused } = greet(other);
      if (!isRefused && other.host.isRemoved(this.options.memberId))
        return { announcement, said: "removed" };
      // There may be another member at that URL.
      const isOurs = !isRefused && other.options.memberId === remote.id;
      return { announcement, said: isOurs ? other.#accept(this, stream, receipt) : "refused" };
    };
    const response = await this.#network.call(this, remote.url, serve).catch(() => undefined);
    remote.isDialing = false;
    const isHeard = response !== undefined && this.#isCurrent(remote);
    const isBelieved = isHeard && this.host.history.heard(remote.id, response.announcement);
    const outcome = isBelieved ? response.said : isHeard ? "refused" : "no response";
    if (outcome !== "accepted" || !this.#isCurrent(remote)) stream.break();
    if (!this.#isCurrent(remote)) return;
    const nowMs = this.clock.nowMs();
    remote.respondingSinceMs =
      outcome === "no response" ? undefined : (remote.respondingSinceMs ?? nowMs);
    remote.activeSinceMs = outcome === "accepted" ? (remote.activeSinceMs ?? nowMs) : undefined;
    if (outcome === "accepted") remote.incoming = stream;
    remote.isUnanswered = outcome === "no response";
    this.#reportIfLost(remote);
    if (outcome === "removed") this.host.onRemoved();
  }

  /** The counterpart of `serveStream`. */
  #accept(reader: SimulatedTransport, stream: Stream, receipt: string) {
    const { memberId } = reader.options;
    const remote = this.#remote(memberId, reader.url);
    if (!remote?.isPeer) return "unknown";
    if (remote.outgoing?.hasMessagesInFlight) this.host.reportUnreachable(memberId);
    remote.outgoing?.break();
    remote.outgoing = stream;
    remote.activeSinceMs ??= this.clock.nowMs();
    for (const again of remote.proposals.resume(receipt)) {
      this.#world.reach("proposal resent on a new stream");
      stream.write(again);
    }
    return "accepted";
  }

  #post(remote: Remote, message: Message): void {
    const bytes = messageToBytes(message);
    const greet = this.#greeting(remote);
    const serve = (other: SimulatedTransport) => {
      if (greet(other).isRefused) return false;
      if (!other.host.isRemoved(message.from)) other.#remote(message.from, this.url);
      return other.#step(decodeMessage(bytes));
    };
    this.#network
      .call(this, remote.url, serve)
      .catch(() => false)
      .then((arrived) => this.#posted(remote, arrived))
      .catch(this.#world.fail);
  }

  #posted(remote: Remote, arrived: boolean): void {
    if (!this.#isCurrent(remote)) return;
    if (arrived) {
      remote.activeSinceMs ??= this.clock.nowMs();
      return;
    }
    if (!remote.incoming || !remote.outgoing) remote.activeSinceMs = undefined;
    this.host.reportUnreachable(remote.id);
  }

  /** A copy goes to the same process, whose receipts know the numbers of proposals. */
  #repeat(remote: Remote, message: Message): void {
    const other = this.#network.listeners.get(remote.url);
    const bytes = messageToBytes(message);
    if (other === undefined || this.#network.isCut(this.url, remote.url)) return;
    const greet = this.#greeting(remote);
    this.#world.clock.after(this.#world.prng.below(1_500), () => {
      if (!other.#isOpen || greet(other).isRefused) return;
      if (other.#step(decodeMessage(bytes))) this.#world.reach("message repeated");
    });
  }

  /** @returns false if the message is refused */
  #step(message: Message): boolean {
    if (!this.#isOpen || this.host.isRemoved(message.from)) return false;
    if (message.to !== this.options.memberId) return false;
    const remote = this.#remotes.get(message.from);
    if (remote?.isPeer && !remote.receipts.admits(message)) return true;
    this.#world.note(this.url, () => describe(message));
    this.options.onStep(message);
    this.host.step(message);
    return true;
  }

  /** The store is small, so all of it fits into the sockets' buffers before the other end reads. */
  async #sendSnapshot(remote: Remote, message: Message, content: SnapshotContent): Promise<void> {
    const upload = async () => {
      const chunks: Buffer[] = [];
      for await (const chunk of content.chunks) {
        chunks.push(Buffer.from(chunk));
        content.recycle?.(chunk);
      }
      const head = decodeMessage(messageToBytes(message));
      const greet = this.#greeting(remote);
      const serve = (other: SimulatedTransport) =>
        !greet(other).isRefused &&
        other.#receiveSnapshot(this, head, content.form, Buffer.concat(chunks));
      const response = this.#network.call(this, remote.url, serve, peerLimits.snapshotStallMs / 3);
      return Promise.race([response, this.#stopped]);
    };
    const arrived = await upload().catch((error: unknown) => this.#snapshotFailed(error));
    content.close();
    this.#posted(remote, arrived);
    this.host.reportSnapshot(message, arrived);
  }

  /** The counterpart of `serveSnapshot`. */
  async #receiveSnapshot(
    sender: SimulatedTransport,
    message: Message,
    form: SnapshotForm,
    bytes: Buffer,
  ): Promise<boolean> {
    if (!this.host.isRemoved(message.from)) this.#remote(message.from, sender.url);
    // The transfer is too short for faults to hit it often.
    const isReset = this.#world.chance(0.1);
    const body = this.#network.bodyOf(
      bytes,
      { from: sender.url, to: this.url },
      () => !isReset && sender.#isOpen && this.#isOpen,
    );
    try {
      if (form === "database") await this.host.receiveSnapshot(message, body.db());
      else await this.host.receiveStore(message, { form, source: body });
    } catch (error) {
      return this.#snapshotFailed(error);
    }
    if (!this.#isOpen) return false;
    this.#world.reach(`snapshot received as ${form}`);
    if (this.#step(message)) return true;
    this.host.dropSnapshot(message);
    return false;
  }

  #snapshotFailed(error: unknown): false {
    if (!this.#isOpen) return false;
    rethrowInvariant(error);
    this.#world.reach("snapshot interrupted");
    this.#world.note(this.url, () => String(error));
    return false;
  }
}

function describe({ type, from, term, logTerm, index, commit, reject, entries }: Message): string {
  const sender = from.toString(16);
  const data = entries.map((entry) => Buffer.from(entry.data).toString("base64"));
  const fields = `term ${term} at ${logTerm}/${index} commit ${commit}${reject ? " rejected" : ""}`;
  return `${messageName(type)} from ${sender} ${fields} [${data}]`;
}
