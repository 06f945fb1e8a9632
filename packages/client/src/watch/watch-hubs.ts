import type { ClientError } from "../client-error.ts";
import type { Transport } from "../transport/transport.ts";
import { type HubOwner, WatchHub } from "./watch-hub.ts";
import type { Watcher, WatcherOptions } from "./watcher.ts";

/**
 * All watchers of a client. They share one stream, which keeps the token that it was opened with.
 * When that token expires, new watchers get a new stream. Existing ones stay on the old stream: on
 * resuming, a quiet key's watcher could find its revision compacted.
 */
export class WatchHubs implements HubOwner {
  readonly #transport: Transport;
  #newest: WatchHub;
  #older: WatchHub[] = [];
  /** How many tokens were fetched for each watcher since it was last created. */
  readonly #renewals = new WeakMap<Watcher, number>();

  constructor(transport: Transport) {
    this.#transport = transport;
    this.#newest = new WatchHub(transport, this);
  }

  add(options: WatcherOptions): Watcher {
    return this.#newest.add(options);
  }

  close(): void {
    for (const hub of [...this.#older, this.#newest]) hub.close();
  }

  requestProgress(): void {
    for (const hub of [...this.#older, this.#newest]) hub.writeProgressRequest();
  }

  created(watcher: Watcher): void {
    this.#renewals.delete(watcher);
  }

  refused(hub: WatchHub, watcher: Watcher, reason: ClientError): void {
    if (hub === this.#newest) {
      const renewals = this.#renewals.get(watcher) ?? 0;
      if (!this.#transport.forgetTokenOf(reason, renewals)) {
        watcher.fail(reason);
        return;
      }
      this.#renewals.set(watcher, renewals + 1);
      this.#older = [...this.#older, hub].filter(({ isUnused }) => !isUnused);
      this.#newest = new WatchHub(this.#transport, this);
    }
    this.#newest.adopt(watcher, hub);
  }
}
