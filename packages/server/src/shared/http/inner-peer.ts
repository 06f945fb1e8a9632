import { Socket } from "node:net";

/** The peer for requests that a member makes to itself, with no client: an unconnected socket. */
export function createInnerPeer(name: string) {
  return { socket: new Socket(), address: name, state: undefined as unknown };
}
