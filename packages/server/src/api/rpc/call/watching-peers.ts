import type { Clock } from "@kvorum/base";
import type { Peer } from "@kvorum/grpc";

/** A round of probes begins after this time, which bounds the pings that a leak causes. Own figure. */
const ROUND_DELAY_MS = 500;

/** HTTP/1.1 has no ping, so the OS probes instead. It closes a dead connection 10 s later. */
const TCP_PROBE_DELAY_MS = 1_000;

/**
 * Finds the dead connections among those with a client's watches. A client may notice a broken
 * connection hours before the member does, and its resumed watches would count twice so long.
 */
export class WatchingPeers {
  readonly #clock: Clock;
  /** The number of watches on each connection of each client. */
  readonly #watches = new Map<string, Map<Peer, number>>();
  /** The rounds that have yet to begin. */
  readonly #rounds = new Map<string, Promise<unknown>>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** @param watches negative for those that have ended */
  add(client: string, peer: Peer, watches: number): void {
    const peers = this.#watches.getOrInsertComputed(client, () => new Map());
    const sum = (peers.get(peer) ?? 0) + watches;
    if (sum > 0) peers.set(peer, sum);
    else peers.delete(peer);
    if (peers.size === 0) this.#watches.delete(client);
  }

  /**
   * Resolves when each of the client's connections has responded or is closed.
   * @returns undefined if the client has watches on no other connection than `asking`
   */
  probe(client: string, asking: Peer): Promise<unknown> | undefined {
    const peers = () => this.#watches.get(client)?.keys() ?? [].values();
    if (peers().every((peer) => peer === asking)) return undefined;
    return this.#rounds.getOrInsertComputed(client, async () => {
      await new Promise<void>((begin) => this.#clock.after(ROUND_DELAY_MS, begin));
      this.#rounds.delete(client);
      for (const { probe, socket } of peers())
        if (!probe) socket.setKeepAlive(true, TCP_PROBE_DELAY_MS);
      await Promise.all(peers().map((peer) => peer.probe?.()));
    });
  }
}
