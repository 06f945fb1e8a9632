/** How much each client holds of one resource. A client that holds nothing takes no memory here. */
export class Holders {
  readonly #amounts = new Map<string, number>();
  #total = 0;

  get total(): number {
    return this.#total;
  }

  of(client: string): number {
    return this.#amounts.get(client) ?? 0;
  }

  entries(): Iterable<readonly [client: string, amount: number]> {
    return this.#amounts;
  }

  /** @param amount negative for what the client has released */
  add(client: string, amount: number): void {
    const sum = this.of(client) + amount;
    if (sum === 0) this.#amounts.delete(client);
    else this.#amounts.set(client, sum);
    this.#total += amount;
  }

  /** The client that holds most. It looks at every client. */
  largest(): string | undefined {
    let largest: string | undefined;
    let most = 0;
    for (const [client, amount] of this.#amounts) {
      if (amount <= most) continue;
      largest = client;
      most = amount;
    }
    return largest;
  }
}
