import type { MemberId } from "@kvorum/base";
import { etcdVersion } from "../../../packages/server/src/config/version.js";
import {
  PeerClient,
  type RemoteCluster,
  type Target,
} from "../../../packages/server/src/peer/peer-client.js";
import { PeerError } from "../../../packages/server/src/peer/peer-error.js";
import type { PromoteAnswer } from "../../../packages/server/src/peer/peer-host.js";
import type { Dialing, Network } from "./network.js";
import type { SimulatedTransport } from "./transport.js";

/** Asks other members over the simulated network. Only the requests that a run makes are here. */
export class SimulatedPeerClient extends PeerClient {
  readonly #network: Network<SimulatedTransport>;
  readonly #from: Dialing;

  constructor(network: Network<SimulatedTransport>, from: Dialing) {
    super({ clock: from.clock, electionTimeoutMs: 0 });
    this.#network = network;
    this.#from = from;
  }

  override getMembers(urls: readonly string[], timeoutMs: number): Promise<RemoteCluster> {
    const ask = (url: string) =>
      this.#ask({ url, timeoutMs }, ({ host, options: { clusterId } }) => {
        const members = structuredClone(host.members());
        if (members.length === 0) throw new PeerError("REFUSED", "it knows no members yet");
        return { clusterId, members };
      });
    return Promise.any(urls.map(ask));
  }

  override getVersion(target: Target) {
    return this.#ask(target, ({ host }) => {
      const { cluster = "not_decided", storage = "unknown" } = host.version();
      return { server: etcdVersion, cluster, storage };
    });
  }

  override getDowngradeEnabled(target: Target) {
    return this.#ask(target, async ({ host }) => {
      const answer = await host.downgradeEnabled();
      if (answer.kind === "failed") throw new PeerError("REFUSED", answer.reason);
      return answer.enabled;
    });
  }

  override postPromote(
    target: Target,
    id: MemberId,
    token: string | undefined,
  ): Promise<PromoteAnswer> {
    return this.#ask(target, ({ host }) => host.promote(id, token));
  }

  #ask<Answer>(
    { url, timeoutMs }: Target,
    serve: (other: SimulatedTransport) => Answer | Promise<Answer>,
  ): Promise<Answer> {
    return this.#network.call(this.#from, url, serve, timeoutMs);
  }
}
