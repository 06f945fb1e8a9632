import type { LeaseId } from "@kvorum/base";
import { Holders } from "./holders.ts";

/** How many failed grants are remembered. Source: twice the proposals that may be in flight. */
const FAILED_MAX = 8_192;

/**
 * The clients of the leases that were granted through this member since its start. The store knows
 * no owner of a lease, so none of this is stored or replicated.
 */
export class GrantedLeases {
  /** Counts each client's leases, including its grants in flight. */
  readonly holders = new Holders();
  readonly #clients = new Map<LeaseId, string>();
  /** The latest grants that failed, oldest first. One that timed out may still be applied. */
  readonly #failed = new Map<LeaseId, string>();

  get inFlightCount(): number {
    return this.holders.total - this.#clients.size;
  }

  /** Counts a grant until `settled` is called for it. */
  proposed(client: string, id: LeaseId): void {
    this.#failed.delete(id);
    this.holders.add(client, 1);
  }

  /** @param isGranted false if the grant was refused, or has timed out and may yet be applied */
  settled(client: string, id: LeaseId, { isGranted }: { readonly isGranted: boolean }): void {
    this.holders.add(client, -1);
    if (this.#clients.has(id)) return;
    if (isGranted) this.#hold(client, id);
    else this.#failed.set(id, client);
    if (this.#failed.size > FAILED_MAX) this.#failed.delete(this.#failed.keys().next().value!);
  }

  /** Call it for every lease that is granted, through whichever member. */
  granted(id: LeaseId): void {
    const client = this.#failed.get(id);
    if (client === undefined) return;
    this.#failed.delete(id);
    this.#hold(client, id);
  }

  /** Call it for every lease that was revoked or has expired. */
  ended(id: LeaseId): void {
    const client = this.#clients.get(id);
    if (client === undefined) return;
    this.#clients.delete(id);
    this.holders.add(client, -1);
  }

  /** Follows the leases of a leader's snapshot. */
  replaced(leases: { has(id: LeaseId): boolean }): void {
    for (const id of this.#clients.keys()) if (!leases.has(id)) this.ended(id);
    for (const id of this.#failed.keys()) if (leases.has(id)) this.granted(id);
  }

  #hold(client: string, id: LeaseId): void {
    this.#clients.set(id, client);
    this.holders.add(client, 1);
  }
}
