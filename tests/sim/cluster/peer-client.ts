import { joinpb } from "@kvorum/api";
import type { BackupStanding } from "@kvorum/backup";
import {
  type ClusterId,
  type LeaseId,
  type MemberId,
  messageOf,
  pause,
  rethrowInvariant,
} from "@kvorum/base";
import type { Message } from "@kvorum/raft";
import {
  decodeMessage,
  messageToBytes,
} from "../../../packages/server/src/replication/peer/codec/message-codec.ts";
import {
  type DonorResponse,
  decodeDonorResponse,
  decodeRepairRequest,
  encodeRepairJson,
  type RepairRequest,
} from "../../../packages/server/src/replication/peer/codec/repair-codec.ts";
import {
  type DonationTarget,
  PeerClient,
  type RemoteCluster,
  type Target,
} from "../../../packages/server/src/replication/peer/peer-client.ts";
import { PeerError } from "../../../packages/server/src/replication/peer/peer-error.ts";
import type { PromoteResponse } from "../../../packages/server/src/replication/peer/peer-host.ts";
import type { StoreChunks } from "../../../packages/server/src/replication/peer/snapshot/post-store.ts";
import { etcdVersion } from "../../../packages/server/src/shared/config/version.ts";
import type { Dialing, Network } from "./network.ts";
import type { SimulatedTransport } from "./transport.ts";
import type { World } from "./world.ts";

interface Process extends Dialing {
  readonly isAlive: () => boolean;
}

/** Asks other members over the simulated network. Only the requests that a run makes are here. */
export class SimulatedPeerClient extends PeerClient {
  readonly #world: World;
  readonly #network: Network<SimulatedTransport>;
  readonly #from: Process;

  constructor(world: World, network: Network<SimulatedTransport>, from: Process) {
    super({ clock: from.clock, electionTimeoutMs: 0 });
    this.#world = world;
    this.#network = network;
    this.#from = from;
  }

  override getMembers(urls: readonly string[], timeoutMs: number): Promise<RemoteCluster> {
    return Promise.any(urls.map((url) => this.getMembersAt({ url, timeoutMs }))).catch(() => {
      throw new PeerError("UNREACHABLE", "could not retrieve cluster information");
    });
  }

  override getMembersAt(target: Target): Promise<RemoteCluster> {
    return this.#ask(target, ({ host, options: { clusterId, memberId } }) => {
      const members = structuredClone(host.members());
      if (members.length === 0) throw new PeerError("REFUSED", "it knows no members yet");
      return { clusterId, responderId: memberId, members };
    });
  }

  override getVersion(target: Target) {
    return this.#ask(target, ({ host }) => {
      const { cluster = "not_decided", storage = "unknown" } = host.version();
      return { server: etcdVersion, cluster, storage };
    });
  }

  override getDowngradeEnabled(target: Target) {
    return this.#ask(target, async ({ host }) => {
      const response = await host.downgradeEnabled();
      if (response.kind === "failed") throw new PeerError("REFUSED", response.reason);
      return response.enabled;
    });
  }

  override postPromote(
    target: Target,
    id: MemberId,
    token: string | undefined,
  ): Promise<PromoteResponse> {
    return this.#ask(target, ({ host }) => host.promote(id, token));
  }

  override renewLeases(target: Target, ids: readonly LeaseId[]) {
    return this.#ask(target, ({ host }) => host.renewLeases(ids));
  }

  override leaseKeepAlive(target: Target, id: LeaseId) {
    return this.#ask(target, ({ host }) => host.leaseKeepAlive(id));
  }

  override async addressesOf({ url }: Target) {
    const { hostname } = new URL(url);
    return [...(this.#network.names.get(hostname) ?? [hostname])];
  }

  override getCapacity(target: Target) {
    return this.#ask(target, ({ host }) => host.capacity());
  }

  override getBackupStanding(target: Target) {
    return this.#ask(
      target,
      ({ host }) => (host.backupStanding() as BackupStanding | undefined) ?? "none",
    );
  }

  override async getPresence(target: Target, clusterId?: ClusterId) {
    const { timeoutMs, signal } = target;
    const url = this.#network.route(target);
    const { encode, decode } = joinpb.Presence;
    const response = this.#network.call(
      { ...this.#from, caller: clusterId === undefined ? undefined : { clusterId, peerUrls: [] } },
      url,
      ({ host }) => encode(host.sponsor()!.presence()).finish(),
      timeoutMs,
      async (empty) => encode(await empty.presence(new URL(url).host)).finish(),
    );
    return decode(await unlessAborted(response, signal)).state!;
  }

  override async postJoin(target: Target, request: joinpb.JoinRequest) {
    const received = joinpb.JoinRequest.decode(joinpb.JoinRequest.encode(request).finish());
    const response = this.#ask(target, ({ host }) =>
      host.sponsor()!.admit(received, { hasCertificate: false }),
    );
    return (await unlessAborted(response, target.signal)).outcome!;
  }

  override askDonor(
    { url, timeoutMs, signal }: Target,
    { memberId: from }: { readonly memberId: MemberId },
    request: Omit<RepairRequest, "from">,
  ): Promise<DonorResponse> {
    const { former } = this.#network;
    const network = former?.listeners.has(url) ? former : this.#network;
    const body = encodeRepairJson({ ...request, from });
    const serve = async (donor: SimulatedTransport) => {
      try {
        return encodeRepairJson(donor.host.donate(decodeRepairRequest(body), "zstd"));
      } catch (error) {
        if (network.listeners.get(url) === donor) rethrowInvariant(error);
        throw new PeerError("REFUSED", messageOf(error), { status: 500 });
      }
    };
    const response = network.call(this.#from, url, serve, timeoutMs).then(decodeDonorResponse);
    return unlessAborted(response, signal);
  }

  /** If the store can't be read to its end, the receiver still gets what was read before. */
  override async postDonation(
    { urls: [to = ""], ticket, signal }: DonationTarget,
    message: Message,
    content: StoreChunks,
  ): Promise<void> {
    const network = this.#network;
    const { url: from, clock, isAlive } = this.#from;
    await pause(clock, 3 * network.delayMs());
    const inbox = network.inboxes.get(to);
    if (inbox === undefined || network.isCut(from, to)) throw new PeerError("UNREACHABLE", "reset");
    const chunks: Buffer[] = [];
    let readFailure: unknown;
    try {
      for await (const chunk of content.chunks) {
        chunks.push(Buffer.from(chunk));
        content.recycle?.(chunk);
      }
    } catch (error) {
      readFailure = error;
    }
    const isReceiving = () => network.inboxes.get(to) === inbox;
    const isOpen = () => isAlive() && isReceiving() && !signal.aborted;
    const source = network.bodyOf(Buffer.concat(chunks), { from, to }, isOpen);
    const snapshot = decodeMessage(messageToBytes(message)).snapshot!;
    const received = inbox({ ticket, snapshot, source }).catch((error: unknown) => {
      if (isReceiving()) rethrowInvariant(error);
      this.#world.reach("donation interrupted");
      throw readFailure ?? new PeerError("REFUSED", messageOf(error), { status: 500 });
    });
    // The connection is reset when the receiver's process ends.
    const reset = new AbortController();
    const timer = clock.every(100, () => isReceiving() || reset.abort());
    await unlessAborted(received, AbortSignal.any([signal, reset.signal])).finally(() =>
      timer.clear(),
    );
  }

  #ask<Result>(
    target: Target,
    serve: (other: SimulatedTransport) => Result | Promise<Result>,
  ): Promise<Result> {
    return this.#network.call(this.#from, this.#network.route(target), serve, target.timeoutMs);
  }
}

function unlessAborted<Value>(
  work: Promise<Value>,
  signal: AbortSignal | undefined,
): Promise<Value> {
  return new Promise((resolve, reject) => {
    const abort = () => reject(new PeerError("UNREACHABLE", "the request was aborted"));
    if (signal?.aborted) abort();
    signal?.addEventListener("abort", abort);
    work.then(resolve, reject).finally(() => signal?.removeEventListener("abort", abort));
  });
}
