import { requests } from "../limits.ts";

/** What a client is told when its request doesn't fit. */
export const REQUEST_BUDGET_TEXT =
  "the member has no memory for more open requests: send fewer at once, or give it more memory";

/**
 * The memory that the open requests of all connections hold. Its last part is kept for connections
 * that hold little, so that one client's flood doesn't shut out the others.
 */
export class RequestBudget {
  readonly #bytesMax: number;
  usedBytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Whether a connection may keep the `heldBytes` that it has of `usedBytes`. */
  allows(heldBytes: number): boolean {
    if (this.usedBytes <= this.#bytesMax * requests.commonShare) return true;
    return heldBytes <= requests.modestBytes && this.usedBytes <= this.#bytesMax;
  }
}
