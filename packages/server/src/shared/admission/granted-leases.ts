import type { LeaseId } from "@kvorum/base";
import { Holders } from "./holders.ts";

/**
 * The clients of the leases that were granted through this member since its start. The store knows
 * no owner of a lease, so none of this is stored or replicated.
 */
export class GrantedLeases {
  /** Counts each client's leases, including its grants in flight. */
  readonly holders = new Holders();
  readonly #clients = new Map<LeaseId, string>();

  get inFlightCount(): number {
    return this.holders.total - this.#clients.size;
  }

  /** Counts a grant until `settled` is called for it. */
  proposed(client: string): void {
    this.holders.add(client, 1);
  }

  /** @param id undefined if the grant has failed, or if its lease has ended already */
  settled(client: string, id: LeaseId | undefined): void {
    if (id === undefined || this.#clients.has(id)) this.holders.add(client, -1);
    else this.#clients.set(id, client);
  }

  /** Call it for every lease that was revoked or has expired. */
  ended(id: LeaseId): void {
    const client = this.#clients.get(id);
    if (client === undefined) return;
    this.#clients.delete(id);
    this.holders.add(client, -1);
  }

  /** Forgets the leases that a leader's snapshot no longer contains. */
  retain(leases: { has(id: LeaseId): boolean }): void {
    for (const id of this.#clients.keys()) if (!leases.has(id)) this.ended(id);
  }
}
