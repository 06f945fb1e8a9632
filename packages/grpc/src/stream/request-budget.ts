import { type Clock, fitsReserve } from "@kvorum/base";
import { requests } from "../limits.ts";

/** What a client is told when its request doesn't fit. */
export const REQUEST_BUDGET_TEXT =
  "the member has no memory for more open requests: send fewer at once, or give it more memory";

/** What the connections from one address hold together. */
export interface AddressUse {
  readonly address: string | undefined;
  connections: number;
  bytes: number;
}

/** @param largest the address that holds most */
export type OnRequestsSpent = (largest: Readonly<AddressUse>) => void;

/**
 * The memory that the open requests of all connections hold. Its last part is kept for connections
 * that hold little, so that one client's flood doesn't shut out the others. A client with many
 * connections can fill that part too, so beyond it lies a reserve for addresses that hold little.
 */
export class RequestBudget {
  readonly #bytesMax: number;
  readonly #addresses = new Map<string | undefined, AddressUse>();
  readonly #clock: Pick<Clock, "nowMs">;
  readonly #onSpent: OnRequestsSpent | undefined;
  #usedBytes = 0;
  #toldMs = Number.NEGATIVE_INFINITY;

  constructor(bytesMax: number, clock: Pick<Clock, "nowMs">, onSpent?: OnRequestsSpent) {
    this.#bytesMax = bytesMax;
    this.#clock = clock;
    this.#onSpent = onSpent;
  }

  get usedBytes(): number {
    return this.#usedBytes;
  }

  /** Counts a new connection until `disconnect`. @param address undefined for a Unix socket */
  connect(address: string | undefined): AddressUse {
    const use = this.#addresses.getOrInsert(address, { address, connections: 0, bytes: 0 });
    use.connections++;
    return use;
  }

  disconnect(use: AddressUse): void {
    if (--use.connections === 0) this.#addresses.delete(use.address);
  }

  /** @param bytes negative for what is released */
  add(use: AddressUse, bytes: number): void {
    use.bytes += bytes;
    this.#usedBytes += bytes;
  }

  /** Whether a connection may keep the `heldBytes` that it has of `usedBytes`. */
  allows(use: AddressUse, heldBytes: number): boolean {
    if (this.#usedBytes <= this.#bytesMax * requests.commonShare) return true;
    this.#tell(use);
    if (heldBytes <= requests.modestBytes && this.#usedBytes <= this.#bytesMax) return true;
    const free = this.#bytesMax * (1 + requests.reserveShare) - this.#usedBytes;
    return fitsReserve({ held: use.bytes, free });
  }

  #tell(asking: AddressUse): void {
    const nowMs = this.#clock.nowMs();
    if (nowMs - this.#toldMs < requests.reportMs) return;
    this.#toldMs = nowMs;
    const uses = this.#addresses.values();
    this.#onSpent?.(uses.reduce((most, use) => (use.bytes > most.bytes ? use : most), asking));
  }
}
