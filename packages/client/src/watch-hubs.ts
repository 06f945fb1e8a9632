import type { ClientError } from "./client-error.js";
import type { Transport } from "./transport.js";
import { type HubOwner, WatchHub } from "./watch-hub.js";
import type { Watcher, WatcherOptions } from "./watcher.js";

/**
 * All watchers of a client. They share one stream, and that keeps the token with which it began. Once
 * the token has ended, new watchers get a new stream. The others stay on the old one: asking again, one
 * of a quiet key could find its revision compacted.
 */
export class WatchHubs implements HubOwner {
  readonly #transport: Transport;
  #newest: WatchHub;
  #older: WatchHub[] = [];
  /** A new token was fetched for them; another would not help. */
  readonly #renewed = new WeakSet<Watcher>();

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
    this.#renewed.delete(watcher);
  }

  refused(hub: WatchHub, watcher: Watcher, reason: ClientError): void {
    if (hub === this.#newest) {
      if (this.#renewed.has(watcher) || !this.#transport.forgetTokenOf(reason)) {
        watcher.fail(reason);
        return;
      }
      this.#renewed.add(watcher);
      this.#older = [...this.#older, hub].filter(({ isUnused }) => !isUnused);
      this.#newest = new WatchHub(this.#transport, this);
    }
    this.#newest.adopt(watcher);
  }
}
