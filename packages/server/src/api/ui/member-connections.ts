import { ApiError, type etcdserverpb } from "@kvorum/api";
import { type Clock, hexId, messageOf } from "@kvorum/base";
import type { ClientOptions } from "@kvorum/client";
import { Relay } from "@kvorum/client/relay";
import { Status } from "@kvorum/grpc";
import type { Asker } from "./cluster-access.ts";
import { uiLimits } from "./limits.ts";
import { RemoteApi } from "./remote-api.ts";
import { statusOfOther } from "./status-of.ts";

export interface MemberConnectionsOptions {
  /** For every connection; the endpoints are tried before the URLs that a member has published. */
  readonly client: ClientOptions;
  readonly isGateway: boolean;
  readonly clock: Clock;
}

/**
 * Connections to individual members, one per address. An address counts as a member's only once the
 * server there has identified itself as that member: a published URL, such as "localhost", may lead
 * elsewhere.
 */
export class MemberConnections {
  readonly #options: MemberConnectionsOptions;
  readonly #apis = new Map<string, RemoteApi>();
  readonly #ids = new Map<string, bigint>();

  constructor(options: MemberConnectionsOptions) {
    this.#options = options;
  }

  /** @throws ApiError when no address responds as this member */
  async to(member: etcdserverpb.Member, asker: Asker): Promise<RemoteApi> {
    const addresses = [...new Set([...this.#options.client.endpoints, ...member.clientURLs])];
    const known = addresses.find((address) => this.#ids.get(address) === member.ID);
    if (known !== undefined) return this.#at(known);
    const reasons: string[] = [];
    const tried = addresses.map(async (address) => {
      // A new member may have taken the address of one that was removed.
      if (member.clientURLs.includes(address)) this.#ids.delete(address);
      const id = await this.#idAt(address, asker).catch((error: unknown) => {
        // Report failures only for addresses that this member has published.
        if (member.clientURLs.includes(address)) reasons.push(`${address}: ${messageOf(error)}`);
        throw error;
      });
      if (id === member.ID) return this.#at(address);
      if (member.clientURLs.includes(address)) {
        // etcd's grpc-proxy lists itself as the only member, without an id.
        const advice =
          member.ID === 0n
            ? "it is a proxy, name the members' own addresses"
            : "correct --advertise-client-urls";
        reasons.push(`${address} leads to member ${hexId(id)}: ${advice}`);
      }
      throw new ApiError(Status.NOT_FOUND, "another member");
    });
    try {
      return await Promise.any(tried);
    } catch (cause) {
      throw new ApiError(Status.UNAVAILABLE, reasons.join("; "), { cause });
    }
  }

  /** As `ClusterAccess.publishedMetrics`. */
  publishedMetrics({ clientURLs }: etcdserverpb.Member): Promise<string> {
    return Promise.any(clientURLs.map((url) => this.#at(url).metrics(uiLimits.secondTryMs)));
  }

  close(): void {
    for (const api of this.#apis.values()) api.close();
  }

  async #idAt(address: string, asker: Asker): Promise<bigint> {
    const { client, isGateway } = this.#options;
    // A member has certificates whatever the others use, but a tool's user has asked for TLS.
    if (!isGateway && client.tls !== undefined && /^http:/i.test(address)) {
      throw new ApiError(Status.UNAVAILABLE, "it has no TLS, so no credentials are sent there");
    }
    const known = this.#ids.get(address);
    if (known !== undefined) return known;
    const id = (await statusOfOther(this.#at(address), asker)).header?.memberId ?? 0n;
    this.#ids.set(address, id);
    return id;
  }

  #at(address: string): RemoteApi {
    return this.#apis.getOrInsertComputed(address, () => {
      const { client, isGateway, clock } = this.#options;
      const relay = new Relay({ ...client, endpoints: [address] });
      return new RemoteApi({ relay, isGateway, clock });
    });
  }
}
