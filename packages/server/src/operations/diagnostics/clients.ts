import type { Socket } from "node:net";
import type { Metadata, Peer } from "@kvorum/grpc";
import { tokenOf } from "../../api/rpc/call/identities.ts";
import { ipOf } from "../../shared/admission/host-of.ts";
import { commonNameOf } from "../../shared/tls/common-name.ts";
import type { AuthStore } from "../../state-machine/auth/auth-store.ts";
import type { Waiter } from "../../state-machine/auth/tokens/tokens.ts";
import type { Row } from "./traffic/top-table.ts";

/** The client of one connection. */
export interface Client {
  /** "address:port" */
  readonly address: string;
  /** The address without its port. */
  readonly host: string;
  /** The common name of its verified certificate. */
  readonly certificate: string | undefined;
  /** Caches the traffic row of the connection's last call, and the user that it is for. */
  row: Row | undefined;
  rowUser: string | undefined;
  /** For sampling: the bucket of its last call, its calls there, and how many to skip next. */
  bucketId: number;
  calls: number;
  skipsLeft: number;
}

export type TokenNames = Pick<AuthStore, "nameOf" | "holderOf">;

/** Names the clients of calls. It decides no permissions. */
export class Clients {
  readonly #auth: TokenNames;
  /** By socket, because each HTTP request has a new `Peer`, and reading a certificate is slow. */
  readonly #bySocket = new WeakMap<Socket, Client>();

  constructor(auth: TokenNames) {
    this.#auth = auth;
  }

  of(peer: Peer): Client {
    peer.state ??= this.#bySocket.get(peer.socket) ?? this.#add(peer);
    return peer.state as Client;
  }

  /** The user of the call's token; undefined if this member doesn't know the token, or not yet. */
  userOf(metadata: Metadata): string | undefined {
    const token = tokenOf(metadata);
    return token === undefined ? undefined : this.#auth.nameOf(token);
  }

  /** Verifies a token that `userOf` doesn't know. @returns undefined if it is plainly nobody's */
  verify(metadata: Metadata, waiter: Waiter): Promise<string | undefined> | undefined {
    const token = tokenOf(metadata);
    const holder = token === undefined ? undefined : this.#auth.holderOf(token, waiter);
    return holder && Promise.resolve(holder).then((who) => who?.username);
  }

  #add({ socket, address }: Peer): Client {
    const ip = ipOf(socket);
    // A Unix socket has no address.
    const other = address === ":0" ? "@" : address;
    const client: Client = {
      address:
        ip === undefined ? other : `${ip.includes(":") ? `[${ip}]` : ip}:${socket.remotePort}`,
      host: ip ?? other.replace(/^\[?(.*?)\]?:\d+$/, "$1"),
      certificate: commonNameOf(socket) || undefined,
      row: undefined,
      rowUser: undefined,
      bucketId: 0,
      calls: 0,
      skipsLeft: 0,
    };
    this.#bySocket.set(socket, client);
    return client;
  }
}
