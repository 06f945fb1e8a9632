/** The calls of one client that its rates have delayed and refused: a kvorumpb.SlowedClient. */
export interface Slowed {
  readonly client: string;
  readonly delayed: number;
  readonly refused: number;
}

/** Adds up the rows of each client. The clients with most refusals come first. */
export function sumSlowed(rows: readonly Slowed[]): Slowed[] {
  const sums = [...Map.groupBy(rows, ({ client }) => client)].map(([client, own]) => ({
    client,
    delayed: own.reduce((sum, { delayed }) => sum + delayed, 0),
    refused: own.reduce((sum, { refused }) => sum + refused, 0),
  }));
  return sums.sort((a, b) => b.refused - a.refused || b.delayed - a.delayed);
}
